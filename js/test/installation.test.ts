// Packs and installs a folder that is not built. The hooks are the real ones; Rust and the build are mocks.

import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';

const BUILD = `
  import fs from 'node:fs';
  import 'tool';
  console.log('this line is not JSON');
  fs.mkdirSync('dist', { recursive: true });
  fs.appendFileSync('dist/NOTICES', 'built');`;

/** A repository with the folder `js`, and an empty project beside it. */
class Sandbox {
  readonly root = fs.mkdtempSync(join(tmpdir(), 'hamok install '));

  constructor(context: TestContext) {
    context.after(() => fs.rmSync(this.root, { recursive: true }));

    const real = (name: string) => fs.readFileSync(new URL(`../${name}`, import.meta.url), 'utf8');
    const { name, version, files, scripts } = JSON.parse(real('package.json'));
    const devDependencies = { tool: 'file:tool' };
    const packages = {
      '': { devDependencies },
      tool: { dev: true },
      'node_modules/tool': { resolved: 'tool', link: true },
    };
    this.write(
      'js/package.json',
      JSON.stringify({ name, version, files, scripts, devDependencies }),
    );
    this.write('js/package-lock.json', JSON.stringify({ lockfileVersion: 3, packages }));
    this.write('js/.npmrc', real('.npmrc'));
    this.write('js/scripts/prepare.mjs', real('scripts/prepare.mjs'));
    this.write('js/scripts/build.mjs', BUILD);
    this.write('js/tool/package.json', '{}');
    this.write('js/tool/index.js', '');

    this.write('Cargo.lock', '');
    this.write('bin/cargo', '#!/bin/sh\n');
    this.write('bin/rustc', '#!/bin/sh\necho .');
    this.write('project/package.json', '{}');
  }

  write(name: string, text: string): void {
    const file = join(this.root, name);
    fs.mkdirSync(dirname(file), { recursive: true });
    fs.writeFileSync(file, text, { mode: 0o755 });
  }

  read(name: string): string {
    return fs.readFileSync(join(this.root, name), 'utf8');
  }

  async npm(folder: string, command: string): Promise<string> {
    const PATH = join(this.root, 'bin') + delimiter + process.env.PATH;
    const options = {
      cwd: join(this.root, folder),
      env: { PATH, HOME: this.root },
      timeout: 180_000,
    };
    const args = `${command} --offline --no-audit --no-update-notifier`.split(' ');
    return (await promisify(execFile)('npm', args, options)).stdout;
  }
}

test('packing builds once, and a built folder needs no scripts', async (t) => {
  const sandbox = new Sandbox(t);
  const [{ files }] = JSON.parse(await sandbox.npm('project', 'pack --json --dry-run ../js'));
  assert(files.some(({ path }: { path: string }) => path === 'dist/NOTICES'));

  fs.rmSync(join(sandbox.root, 'js/scripts'), { recursive: true });
  assert.match(await sandbox.npm('js', 'pack'), /^hamok-\S+\.tgz\n$/);
  assert.equal(sandbox.read('js/dist/NOTICES'), 'built');
});

test('installing the folder builds it, as a link and as a copy', async (t) => {
  for (const option of ['--omit=dev', '--install-links']) {
    const sandbox = new Sandbox(t);
    await sandbox.npm('project', `install ${option} ../js`);
    assert.equal(sandbox.read('project/node_modules/hamok/dist/NOTICES'), 'built');
  }
});

test('after the commands of the README, `npm ci` works and the package remains a copy', async (t) => {
  const sandbox = new Sandbox(t);
  const readme = fs.readFileSync(new URL('../README.md', import.meta.url), 'utf8');
  const firstScript = /```sh\n(.*?)```/s.exec(readme)![1]!;
  for (const [, command] of firstScript.matchAll(/^npm (.*?) *(#.*)?$/gm)) {
    await sandbox.npm('project', command!.replace('/path/to/hamok', '..'));
  }

  // Through a link, the hooks would import the React of the clone.
  await sandbox.npm('project', 'ci');
  assert(fs.lstatSync(join(sandbox.root, 'project/node_modules/hamok')).isDirectory());
  assert.equal(sandbox.read('project/node_modules/hamok/dist/NOTICES'), 'built');
});

test('installing the tools builds nothing', async (t) => {
  const sandbox = new Sandbox(t);
  await sandbox.npm('.', 'ci --prefix js');
  await sandbox.npm('js', 'install');
  assert(!fs.existsSync(join(sandbox.root, 'js/dist')));
});

test('a build that cannot succeed names the remedy, and nothing is packed', async (t) => {
  const sandbox = new Sandbox(t);
  const assertFails = (stderr: RegExp) =>
    assert.rejects(sandbox.npm('js', 'pack --pack-destination ../project'), { stderr });

  sandbox.write('js/scripts/build.mjs', 'throw new Error("the cause");');
  await assertFails(/the cause.*correct the error above/s);

  sandbox.write('bin/rustc', '#!/bin/sh\necho missing');
  await assertFails(/no target for WebAssembly; run `rustup target add/);

  sandbox.write('bin/cargo', '#!/bin/sh\nexit 1');
  await assertFails(/install Rust/);

  fs.rmSync(join(sandbox.root, 'Cargo.lock'));
  await assertFails(/the whole repository/);
  assert.deepEqual(fs.readdirSync(join(sandbox.root, 'project')), ['package.json']);
});
