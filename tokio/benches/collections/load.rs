//! Callers that each wait for their last call. `benches/hiqlite` uses this file, too.

use std::error::Error;
use std::time::{Duration, Instant};

pub(crate) type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

/// The operations per second with each number of callers.
pub(crate) type Rates = [f64; 3];

pub(crate) const VALUE_BYTES: usize = 256;
pub(crate) const CALLERS: [u64; 3] = [1, 50, 500];
const TURN: Duration = Duration::from_millis(700);
/// The table has the median of this many turns.
const TURNS: usize = 3;

/// Measures `call`, which gets the number of its caller and the number of its calls so far.
pub(crate) async fn measure<F>(
    call: impl Fn(u64, u64) -> F + Clone + Send + 'static,
) -> Result<Rates>
where
    F: Future<Output = Result<()>> + Send,
{
    let mut rates = Rates::default();
    for (rate, callers) in rates.iter_mut().zip(CALLERS) {
        let mut turns = Vec::new();
        for _ in 0..TURNS {
            turns.push(turn(callers, call.clone()).await?);
        }
        turns.sort_by(f64::total_cmp);
        *rate = turns[TURNS / 2];
    }
    Ok(rates)
}

async fn turn<F>(callers: u64, call: impl Fn(u64, u64) -> F + Clone + Send + 'static) -> Result<f64>
where
    F: Future<Output = Result<()>> + Send,
{
    let begun = Instant::now();
    let mut tasks = Vec::new();
    for caller in 0..callers {
        let call = call.clone();
        tasks.push(tokio::spawn(async move {
            let mut count = 0;
            while begun.elapsed() < TURN {
                call(caller, count).await?;
                count += 1;
            }
            Result::Ok(count)
        }));
    }

    let mut total = 0;
    for task in tasks {
        total += task.await??;
    }
    Ok(total as f64 / begun.elapsed().as_secs_f64())
}
