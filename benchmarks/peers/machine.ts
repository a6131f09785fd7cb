import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { cpus, release, totalmem } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'
import type { Machine } from './results.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))
const HERE = fileURLToPath(new URL('.', import.meta.url))

export const COMPILER = process.env['CC'] ?? 'gcc'

/** The options that kafka-run-class.sh passes to the tools. */
const TOOL_OPTIONS = ['-Xmx256M']
/** The options that kafka-server-start.sh passes to a broker. */
const ENGINE_OPTIONS = ['-Xmx1G', '-Xms1G']
const COMMON_OPTIONS = [
  '-server',
  '-XX:+UseG1GC',
  '-XX:MaxGCPauseMillis=20',
  '-XX:InitiatingHeapOccupancyPercent=35',
  '-XX:+ExplicitGCInvokesConcurrent',
  '-Djava.awt.headless=true',
]
const TOOL_EXTRAS = [
  '-Dcom.sun.management.jmxremote=true',
  '-Dcom.sun.management.jmxremote.authenticate=false',
  '-Dcom.sun.management.jmxremote.ssl=false',
]
/** The distribution has log4j here, which takes longer to start. */
const QUIET = '-Dorg.slf4j.simpleLogger.defaultLogLevel=error'
const TOOL = [...TOOL_OPTIONS, ...COMMON_OPTIONS, ...TOOL_EXTRAS, QUIET]

/** Programs to compare with, ready to be started. */
export interface Peers {
  /** limits.c, compiled; without a compiler limits.py, which has no checksum. */
  readonly limits: readonly [program: string, ...args: string[]]
  readonly native: 'C' | 'Python'
  /** kafkats-side.ts as JavaScript, to be given dist/. */
  readonly side: readonly string[]
  /** bin/run.js. */
  readonly kafkats: string
  readonly java: {
    /** Of Kafka's jars. */
    readonly classPath: string
    /** kafka-dump-log.sh without its shell. */
    readonly dumpLog: readonly string[]
    /** KafkaPeers as a tool would be started, for what is measured from the start of a process. */
    readonly tool: readonly string[]
    /** KafkaPeers as a broker would be started, for what is measured warm. */
    readonly engine: readonly string[]
  }
}

/** Compiles what has to be; needs Java, and once Maven and a network (test/interop/oracle/setup.sh). */
export function makePeers(dir: string): Peers {
  mkdirSync(dir, { recursive: true })
  const dist = join(ROOT, 'dist')
  if (!existsSync(join(dist, 'index.js'))) throw new Error('there is no dist/: run "npm run build"')
  const native = makeLimits(dir)
  const classPath = kafkaClassPath()
  const source = join(HERE, 'KafkaPeers.java')
  execFileSync('javac', ['-nowarn', '-proc:none', '-cp', classPath, '-d', dir, source], {
    stdio: 'inherit',
  })
  const withPeers = ['-cp', `${classPath}:${dir}`]
  return {
    ...native,
    side: sideProgram('kafkats-side', dir),
    kafkats: join(ROOT, 'bin/run.js'),
    java: {
      classPath,
      dumpLog: dumpLogArguments(classPath),
      tool: [...TOOL, ...withPeers, 'KafkaPeers'],
      engine: [...ENGINE_OPTIONS, ...COMMON_OPTIONS, QUIET, ...withPeers, 'KafkaPeers'],
    },
  }
}

/** Writes a program of this directory into `dir` as JavaScript. @returns its path and dist/ */
export function sideProgram(name: string, dir: string): readonly string[] {
  const script = readFileSync(join(HERE, `${name}.ts`), 'utf8')
  const side = join(dir, `${name}.mjs`)
  const compilerOptions = { module: ts.ModuleKind.ESNext, target: ts.ScriptTarget.ES2025 }
  writeFileSync(side, ts.transpileModule(script, { compilerOptions }).outputText)
  return [side, join(ROOT, 'dist')]
}

/** Kafka's jars. The first call fetches them with Maven. */
export function kafkaClassPath(): string {
  return execFileSync('bash', [join(ROOT, 'test/interop/oracle/setup.sh')], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  }).trim()
}

/** The arguments of `java` that kafka-dump-log.sh passes. */
export function dumpLogArguments(classPath: string): string[] {
  return [...TOOL, '-cp', classPath, 'kafka.tools.DumpLogSegments']
}

function makeLimits(dir: string): Pick<Peers, 'limits' | 'native'> {
  const limits = join(dir, 'limits')
  const args = ['-std=gnu23', '-O3', '-msse4.2', '-o', limits, join(HERE, 'limits.c')]
  const { status, error } = spawnSync(COMPILER, args, { stdio: 'inherit' })
  if (status === 0) return { limits: [limits], native: 'C' }
  console.error(
    `${COMPILER}: ${error?.message ?? 'failed'}; limits.py replaces the C program, without checksums`,
  )
  return { limits: ['python3', join(HERE, 'limits.py')], native: 'Python' }
}

/** `stat -f` would not do, because it calls ext4 "ext2/ext3". */
export function fileSystemOf(dir: string): string {
  const [, type] = execFileSync('df', ['--output=fstype', dir], { encoding: 'utf8' }).split('\n')
  return type?.trim() ?? 'unknown'
}

export function describeMachine(dir: string, { native }: Pick<Peers, 'native'>): Machine {
  const firstLine = (program: string, ...args: string[]): string =>
    execFileSync(program, args, { encoding: 'utf8' }).split('\n')[0] ?? ''
  const all = cpus()
  return {
    processor: all[0]?.model ?? 'unknown',
    cores: all.length,
    memoryBytes: totalmem(),
    kernel: `Linux ${release()}`,
    fileSystem: fileSystemOf(dir),
    node: process.version,
    java: firstLine('java', '--version'),
    compiler: native === 'C' ? firstLine(COMPILER, '--version') : 'no C compiler (Python instead)',
    kafka: process.env['KAFKA_VERSION'] ?? '4.1.0',
  }
}
