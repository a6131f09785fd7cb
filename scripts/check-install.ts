/**
 * Installs kafkats as a user would, in an empty directory, and lets it do its main jobs on a real broker's files.
 *
 *   node scripts/check-install.ts tarball|git [project|global …]
 *
 * `git` installs the last commit, not the work tree.
 * A project that has installed the tarball is also compiled as CommonJS, and bundled.
 */
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { useDummyAws } from '../test/support/remote/dummy-aws.ts'
import { zipEntriesOf, zipOf } from '../test/support/remote/made-zip.ts'
import { S3_SERVER_CODE } from '../test/support/remote/s3-server.ts'
import { SBOM } from './bundle-sbom.ts'
import { checkBundlers } from './check-bundlers.ts'

const ROOT = fileURLToPath(new URL('..', import.meta.url))
const MAX_INSTALLED_BYTES = 40e6
const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd']
const README_EXAMPLE =
  /```ts\n(.*?)```/s.exec(fs.readFileSync(join(ROOT, 'README.md'), 'utf8'))?.[1] ?? ''

function npm(cwd: string, ...argv: string[]): string {
  const run = spawnSync('npm', [...argv, '--no-audit', '--no-fund', '--prefer-offline'], {
    cwd,
    encoding: 'utf8',
  })
  assert.equal(run.status, 0, `npm ${argv.join(' ')} failed:\n${run.stdout}${run.stderr}`)
  assert.doesNotMatch(run.stderr, /EBADENGINE/)
  return run.stdout
}

/** @returns the `node_modules` that has kafkats, and the directory of its command */
function install(spec: string, how: string, dir: string): { modules: string; bin: string } {
  if (how === 'global') {
    npm(
      dir,
      'install',
      '--global',
      '--prefix',
      dir,
      ...(spec.startsWith('git+') ? ['--install-links'] : []),
      spec,
    )
    return { modules: join(dir, 'lib/node_modules'), bin: join(dir, 'bin') }
  }
  fs.writeFileSync(join(dir, 'package.json'), '{ "private": true }\n')
  npm(dir, 'install', spec)
  return { modules: join(dir, 'node_modules'), bin: join(dir, 'node_modules/.bin') }
}

function useCommands(env: NodeJS.ProcessEnv, cwd: string): void {
  const kafkats = (line: string, input = ''): string =>
    execFileSync('kafkats', line.split(' '), { cwd, env, input, encoding: 'utf8' })
  fs.cpSync(join(ROOT, 'fixtures/broker-4.1.0'), join(cwd, 'data'), { recursive: true })
  for (const codec of CODECS) {
    assert.match(kafkats(`read data/orders-${codec}-0 -n 1 --format ndjson`), /^\{"offset":0,.*\n$/)
  }
  kafkats(`dump-index data/orders-none-0/${'0'.repeat(20)}.index --check`)
  kafkats('append data/orders-none-0', 'installed\n')
  assert.match(
    kafkats('read data/orders-none-0 --last 1 --format ndjson'),
    /"offset":2000,.*"installed"/,
  )
  assert.match(kafkats('verify data --json'), /"ok": ?true/)
  assert.match(kafkats('bench write --size 1MiB --rounds 1 --fsync never'), /MiB\/s/)
  // A start after a kill needs the native module.
  spawnSync(
    'kafkats',
    ['serve', 'killed', '--listen', '127.0.0.1:0', '--', 'sh', '-c', 'kill -9 $PPID'],
    { cwd, env },
  )
  assert(fs.existsSync(join(cwd, 'killed/.lock')), 'the broker was not killed')
  kafkats('serve killed --listen 127.0.0.1:0 -- true')
  assert.match(kafkats('version --verbose'), /^compiled code: in use/m)
}

function useLibrary(env: NodeJS.ProcessEnv, modules: string, cwd: string): void {
  const program = `
    import assert from 'node:assert/strict'
    import manifest from 'kafkats/package.json' with { type: 'json' }
    import { Log } from 'kafkats'
    import { exportRecords, verify } from 'kafkats/operations'
    import { startBroker } from 'kafkats/server'
    for (const [path, { types }] of Object.entries(manifest.exports)) if (types) await import('kafkats' + path.slice(1))
    const log = Log.open(process.argv[1], { readOnly: true })
    assert.equal(log.logEndOffset, 2001n)
    log.close()
    assert((await verify(process.argv[1], { threads: 2 })).ok)
    const output = process.argv[1] + '/../../orders.parquet'
    assert((await exportRecords(process.argv[1], { output, where: 'qty > 3' })).records > 0)
    const broker = await startBroker({ schemaRegistry: true })
    for (const [schemaType, schema] of [['AVRO', '"int"'], ['JSON', '{}'], ['PROTOBUF', 'message A {}']]) {
      const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify({ schemaType, schema }) }
      const response = await fetch(broker.schemaRegistryUrl + '/subjects/' + schemaType + '/versions?format=serialized', request)
      assert.equal(response.status, 200, await response.text())
    }
    await broker.close()`
  const argv = [
    '--no-warnings',
    '--input-type=module',
    '-e',
    program,
    join(cwd, 'data/orders-none-0'),
  ]
  execFileSync('node', argv, { cwd: dirname(modules), env, stdio: 'inherit' })
}

/** The README's first program runs as it stands, and then again as CommonJS. */
function useReadmeExample(env: NodeJS.ProcessEnv, modules: string, cwd: string): void {
  const run = (name: string, program: string): string => {
    const file = join(dirname(modules), name)
    fs.writeFileSync(file, program)
    return execFileSync('node', [file], { cwd, env, encoding: 'utf8' })
  }
  const required = README_EXAMPLE.replace(/^import (.*) from (.*)/, 'const $1 = require($2)')
  assert.equal(run('readme.mjs', README_EXAMPLE), '0n paid\n')
  assert.equal(run('readme.cjs', `(async () => {${required}})()`), '0n paid\n1n paid\n')
}

/** The library loads the packages for archives, S3 and schemas on first use. The S3 server is on loopback, with dummy credentials. */
function useSources(env: NodeJS.ProcessEnv, modules: string, cwd: string): void {
  const write = (name: string, content: string | Buffer): void =>
    fs.writeFileSync(join(cwd, name), content)
  // These bytes are 4 and 2 as two ints of Avro, and 4 as the first field of a Protobuf message.
  execFileSync('kafkats', ['append', 'small/t-0'], { cwd, env, input: '\x08\x04\n' })
  write(
    't.avsc',
    JSON.stringify({
      type: 'record',
      name: 'T',
      fields: ['a', 'b'].map((name) => ({ name, type: 'int' })),
    }),
  )
  write(
    't.proto',
    'syntax = "proto3"; import "google/protobuf/descriptor.proto"; message T { int32 a = 1; }',
  )
  write('small.zip', zipOf(zipEntriesOf(join(cwd, 'small')), 'deflated'))
  write('broken.zip', 'PK\x03\x04')
  execFileSync('tar', ['-czf', 'small.tar.gz', 'small'], { cwd })
  const program = `
    import assert from 'node:assert/strict'
    import { once } from 'node:events'
    import { Worker } from 'node:worker_threads'
    import { KafkatsError } from 'kafkats'
    import { readRecords, verify } from 'kafkats/operations'
    process.chdir(process.argv[1])
    const server = new Worker(process.argv[2], { eval: true, execArgv: [], workerData: process.argv[1] })
    const [[, port]] = await once(server, 'message')
    const s3Endpoint = (process.env.AWS_ENDPOINT_URL = 'http://127.0.0.1:' + port)
    const valuesOf = async (path, valueDecoder, valueSchema) => {
      const values = []
      for await (const { value } of readRecords(path, { valueDecoder, valueSchema, s3Endpoint })) values.push(value)
      return values
    }
    await Promise.all(['small.tar.gz', 'small.zip', 's3://small'].map(async (path) => {
      assert.deepEqual(await valuesOf(path, 'avro', 't.avsc'), [{ a: 4, b: 2 }])
      assert.deepEqual(await valuesOf(path, 'protobuf', 't.proto'), [{ a: 4 }])
    }))
    await assert.rejects(verify('broken.zip'), KafkatsError)
    await assert.rejects(verify('s3://absent', { s3Endpoint }), KafkatsError)
    await server.terminate()`
  execFileSync('node', ['--input-type=module', '-e', program, cwd, S3_SERVER_CODE], {
    cwd: dirname(modules),
    env,
    stdio: 'inherit',
  })
}

/** A TypeScript program sees the types of every entry point, and the declarations behind them are complete without the internal members. */
function checkTypes(modules: string): void {
  const file = join(dirname(modules), 'types.mts')
  const program = `${README_EXAMPLE}
    await using copy = await openLog('copy-0')
    for await (const record of log.read()) await copy.append(record)
    import { type Log, RecordCursor } from 'kafkats'
    import type { startBroker } from 'kafkats/server'
    import { verify } from 'kafkats/operations'
    export type Others = [Log, typeof startBroker]
    // @ts-expect-error it is internal
    export type Internal = Log['segments']
    // @ts-expect-error it is exported only as a type
    export const cursor = RecordCursor
    // @ts-expect-error it is a boolean
    export const ok: string = (await verify('data')).ok`
  fs.writeFileSync(file, program)
  tsc(file, '--noEmit', '--module', 'nodenext')
}

/** Under `node16`, TypeScript lets CommonJS import no ES module. The compiled program also runs. */
function useCommonJsTypes(modules: string): void {
  const project = dirname(modules)
  const program = `
    import { KafkatsError, openLog, type RecordLog } from 'kafkats'
    import { verify } from 'kafkats/operations'
    import { startBroker } from 'kafkats/server'
    async function main(): Promise<void> {
      const log: RecordLog = await openLog('typed-0')
      await log.close()
      // @ts-expect-error it is a bigint
      const end: string = log.logEndOffset
      // @ts-expect-error it is a boolean
      const ok: string = (await verify('typed-0')).ok
      // @ts-expect-error there is no such option
      const refusal = await startBroker({ brokers: 3 }).catch((error: unknown) => error)
      console.log(end, ok, refusal instanceof KafkatsError)
    }
    void main()`
  fs.writeFileSync(join(project, 'typed.cts'), program)
  tsc(join(project, 'typed.cts'), '--module', 'node16')
  const printed = execFileSync(process.execPath, ['typed.cjs'], { cwd: project, encoding: 'utf8' })
  assert.equal(printed, '0n true true\n')
}

/** It checks the installed declarations too, because `skipLibCheck` is off by default. */
function tsc(file: string, ...options: string[]): void {
  const types = ['--types', 'node', '--typeRoots', join(ROOT, 'node_modules/@types')]
  const argv = ['--strict', '--target', 'es2025', ...types, ...options, file]
  execFileSync(process.execPath, [join(ROOT, 'node_modules/@typescript/native/bin/tsc'), ...argv], {
    cwd: dirname(file),
    stdio: 'inherit',
  })
}

function checkFiles(modules: string): void {
  const files = fs
    .readdirSync(modules, { recursive: true, encoding: 'utf8' })
    .map((name) => join(modules, name))
  const bytes = files.reduce((sum, file) => sum + fs.lstatSync(file).size, 0)
  assert(bytes < MAX_INSTALLED_BYTES, `the installed packages have ${bytes} bytes`)
  const own = join(modules, 'kafkats/')
  assert.match(fs.readFileSync(join(own, SBOM), 'utf8'), /pkg:npm\/node-forge@/)
  const pages = files.filter(
    (file) =>
      file.startsWith(own) && file.endsWith('.md') && !file.startsWith(`${own}node_modules`),
  )
  const dead = pages.flatMap((page) =>
    [...fs.readFileSync(page, 'utf8').matchAll(/\]\((?!\w+:)([^)#\s]+)/g)]
      .filter(([, target = '']) => !fs.existsSync(join(dirname(page), target)))
      .map(([, target = '']) => `${page.slice(own.length)}: ${target}`),
  )
  assert.deepEqual(dead, [], 'links in the installed docs lead to files that are not installed')
}

const [source, ...ways] = process.argv.slice(2)
if (source !== 'tarball' && source !== 'git') {
  console.error('usage: check-install.ts tarball|git [project|global …]')
  process.exit(2)
}
// The program that needs an endpoint sets that of its own server.
useDummyAws('')
const work = fs.mkdtempSync(join(tmpdir(), 'kafkats-install-'))
try {
  const spec =
    source === 'git'
      ? `git+${pathToFileURL(ROOT).href.replace(/\/$/, '')}#${execFileSync('git', ['rev-parse', 'HEAD'], { cwd: ROOT, encoding: 'utf8' }).trim()}`
      : join(work, npm(ROOT, 'pack', '--pack-destination', work).trim().split('\n').at(-1) ?? '')
  for (const how of ways.length > 0 ? ways : ['project', 'global']) {
    const { modules, bin } = install(spec, how, fs.mkdtempSync(join(work, how)))
    // Commands add their compiled code later.
    checkFiles(modules)
    const env = {
      ...process.env,
      PATH: [bin, dirname(process.execPath), process.env['PATH']].join(delimiter),
    }
    const cwd = fs.mkdtempSync(join(work, 'user'))
    useCommands(env, cwd)
    useLibrary(env, modules, cwd)
    useReadmeExample(env, modules, cwd)
    useSources(env, modules, cwd)
    console.log(`${source}, ${how}: works`)
    checkTypes(modules)
    // The other installations have the same files.
    if (source !== 'tarball' || how !== 'project') continue
    useCommonJsTypes(modules)
    await checkBundlers(dirname(modules), work)
  }
} finally {
  fs.rmSync(work, { recursive: true })
}
