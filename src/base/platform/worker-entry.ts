/**
 * Workers are started by name, because their files lie elsewhere in the bundle than in the sources.
 * This file lists them, and finds their files in either place.
 */
import { fileURLToPath, pathToFileURL } from 'node:url'
import { HERE, IS_BUNDLED, nodeRequire, warnIfMoved } from './packaged-files.ts'

/** The modules that worker threads and child processes run, below `src` and without their extension. */
export const WORKERS = {
  codec: 'records/codec-worker',
  pattern: 'server/groups/consumer/pattern-worker',
  piece: 'cli/piece-worker',
  plan: 'operations/repair/plan-worker',
  preparation: 'storage/append/preparation-worker',
  registry: 'server/registry/worker',
  s3: 'sources/objects/s3-worker',
  sendfile: 'storage/transfer/sendfile-worker',
  snapshot: 'server/metadata/snapshot-worker',
  stats: 'operations/summary/stats-worker',
  'stream-reader': 'operations/bench/stream-reader',
  verify: 'operations/verify/worker',
  writer: 'storage/files/writer-worker',
} as const

export type WorkerName = keyof typeof WORKERS

/** The name of a worker's file in the bundle. */
export function bundledWorker(name: string): string {
  return `worker-${name}.js`
}

/** Finds a worker's file in the bundle or the sources. It is an object so that tests can redirect it. */
export const workerFiles = {
  locate(name: WorkerName): URL {
    warnIfMoved()
    if (IS_BUNDLED) return new URL(bundledWorker(name), HERE)
    return new URL(`../../${WORKERS[name]}${HERE.endsWith('.ts') ? '.ts' : '.js'}`, HERE)
  },
}

/** What `new Worker` takes to run a worker in a thread. */
export function workerEntry(name: WorkerName): URL {
  return threadEntry(workerFiles.locate(name))
}

/** What `new Worker` takes to run a JavaScript or TypeScript file. */
export function threadEntry(file: URL): URL {
  const load = `await import(${JSON.stringify(file.href)})`
  if (file.pathname.endsWith('.ts')) {
    // A thread does not inherit the TypeScript loader of its process.
    const loader = JSON.stringify(loaderUrl('tsx/esm/api'))
    return moduleOf(`import { register } from ${loader}; register(); ${load}`)
  }
  // A thread inherits --input-type from a program such as `node --input-type=module -e`, and then refuses to start from a file.
  return process.execArgv.some((flag) => flag.startsWith('--input-type')) ? moduleOf(load) : file
}

/** The arguments with which Node runs a worker as a child process. */
export function workerArguments(name: WorkerName): string[] {
  const path = fileURLToPath(workerFiles.locate(name))
  return path.endsWith('.ts') ? ['--import', loaderUrl('tsx'), path] : [path]
}

/** Only the sources need tsx. A program's bundler would look for it if `import.meta.resolve` named it. */
function loaderUrl(name: string): string {
  // The CommonJS build of its API cannot register the loader.
  return pathToFileURL(nodeRequire.resolve(name).replace(/\.cjs$/, '.mjs')).href
}

function moduleOf(code: string): URL {
  return new URL(`data:text/javascript,${encodeURIComponent(code)}`)
}
