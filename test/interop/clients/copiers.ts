import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { classPath } from '../../support/kafka/oracle.ts'
import { pythonPath } from './python-path.ts'

export type Protocol = 'classic' | 'consumer'
export type ClientName = 'franz-go' | 'java' | 'librdkafka' | 'platformatic'

/** A command and its first arguments. Those of test/interop/oracle/Copier.java follow. */
export type Copier = (protocol: Protocol) => readonly string[]

/** Of Java's clients. Those of 4.4 ask with newer requests, such as OffsetFetch 10 and TxnOffsetCommit 6. */
const RELEASES = { classic: '4.1.0', consumer: '4.4.0' }
const JAVA = [
  ...['-Xmx128m', '-XX:TieredStopAtLevel=1'],
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=error',
]
const CLIENTS = fileURLToPath(new URL('.', import.meta.url))

/** The program with librdkafka, which also feeds a topic. */
export async function librdkafkaCommand(): Promise<readonly string[]> {
  return [await pythonPath(), join(CLIENTS, 'copier.py')]
}

let found: Promise<ReadonlyMap<ClientName, Copier>> | undefined

/** The copiers of all clients. franz-go needs another compiler: without Go it is left out. */
export function findCopiers(): Promise<ReadonlyMap<ClientName, Copier>> {
  return (found ??= lookForCopiers())
}

async function lookForCopiers(): Promise<ReadonlyMap<ClientName, Copier>> {
  const classPaths = {
    classic: await classPath(RELEASES.classic),
    consumer: await classPath(RELEASES.consumer),
  }
  const librdkafka = await librdkafkaCommand()
  const copiers = new Map<ClientName, Copier>([
    ['java', (protocol) => ['java', ...JAVA, '-cp', classPaths[protocol], 'Copier']],
    ['librdkafka', () => [...librdkafka, 'copy']],
    ['platformatic', () => [process.execPath, join(CLIENTS, 'platformatic/copier.ts')]],
  ])
  const franzGo = await buildFranzGo()
  if (franzGo !== undefined) copiers.set('franz-go', () => [franzGo])
  return copiers
}

async function buildFranzGo(): Promise<string | undefined> {
  const run = promisify(execFile)
  const hasGo = await run('go', ['version']).then(
    () => true,
    () => false,
  )
  if (!hasGo) return undefined
  const dir = mkdtempSync(join(tmpdir(), 'kafkats-franz-go-'))
  process.once('exit', () => rmSync(dir, { recursive: true }))
  const program = join(dir, 'copier')
  await run('go', ['build', '-o', program, '.'], { cwd: join(CLIENTS, 'franz-go') })
  return program
}
