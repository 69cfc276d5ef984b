//! Where a server keeps its tokens, and how it creates the first one.

use std::io::{self, ErrorKind, Write};
use std::path::{self, Path, PathBuf};

use hamok_server::os::{create_folder, retry_while_held, sync_file, sync_parents};

use super::options::Serve;
use crate::arguments::is_stream;
use crate::exit::{Code, Result};
use crate::tokens::{DEFAULT_FILE, variable};

/// Returns the file that the flags name, if any. Creates it with `--create-token`, and the default one if that is used.
pub(super) fn prepare(options: &Serve) -> Result<Option<PathBuf>> {
    let mut file = options.token_file.path.clone();
    if options.create_token {
        let path = file.get_or_insert_with(|| options.data.join(DEFAULT_FILE));
        create_if_missing(path, &options.data)?;
    }

    match (&file, variable()) {
        (None, None) => create_if_missing(DEFAULT_FILE.as_ref(), &options.data)?,
        (None, Some(_)) => tracing::info!("using the tokens of HAMOK_TOKEN, and no file"),
        (Some(_), Some(_)) => tracing::info!("using the file of tokens, and not HAMOK_TOKEN"),
        (Some(_), None) => {}
    }
    Ok(file)
}

fn create_if_missing(path: &Path, data: &Path) -> Result<()> {
    if is_stream(path) || path.exists() {
        return Ok(());
    }

    let name = path.display();
    match create(path) {
        Ok(()) if data.join("log").exists() => tracing::warn!(
            "created {name} with a new token, although this server has data; copy the former tokens \
             into that file, and keep it on a volume, as --create-token does"
        ),
        Ok(()) => tracing::info!("created {name}; clients and other servers need its token"),
        Err(error) if error.kind() == ErrorKind::AlreadyExists && path.exists() => {}
        Err(error) => {
            return Err(Code::Failed.with(format!(
                "cannot create {name}: {error}; pass --token-file, or --create-token with a data \
                 folder that this user can write to"
            )));
        }
    }
    Ok(())
}

/// Writes a file with a random token, completely or not at all. Only its owner can read it.
fn create(path: &Path) -> io::Result<()> {
    let mut token = [0; 32];
    getrandom::fill(&mut token).map_err(|error| io::Error::other(error.to_string()))?;

    let mut folder = path::absolute(path)?;
    folder.pop();
    create_folder(&folder)?;
    let mut file = tempfile::NamedTempFile::new_in(folder)?;
    writeln!(file, "{}", hex::encode(token))?;
    sync_file(file.as_file())?;

    let mut unnamed = Some(file);
    retry_while_held(|| {
        let file = unnamed.take().expect("a failed attempt returns the file");
        // Servers that start together with one file must end up with the same token.
        file.persist_noclobber(path).map_err(|failed| {
            unnamed = Some(failed.file);
            failed.error
        })
    })?;
    sync_parents(path)
}
