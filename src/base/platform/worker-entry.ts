/**
 * Lists the worker modules by name, and finds their files. Workers are started by name because
 * their files have different paths in the bundle and in the sources.
 */
import { MODULE_URL, IS_BUNDLED, warnIfMoved } from './packaged-files.ts'

/** The modules that worker threads and child processes run, below `src` and without their extension. */
export const WORKERS = {
  codec: 'records/codec-worker',
  gssapi: 'kafka/client/kerberos/gssapi-worker',
  pattern: 'server/groups/consumer/pattern-worker',
  piece: 'cli/piece-worker',
  plan: 'operations/recover/plan-worker',
  preparation: 'storage/append/preparation-worker',
  registry: 'server/registry/worker',
  s3: 'sources/objects/s3-worker',
  sendfile: 'storage/transfer/sendfile-worker',
  snapshot: 'server/metadata/snapshot-worker',
  stats: 'operations/stats/worker',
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
    if (IS_BUNDLED) return new URL(bundledWorker(name), MODULE_URL)
    return new URL(
      `../../${WORKERS[name]}${MODULE_URL.endsWith('.ts') ? '.ts' : '.js'}`,
      MODULE_URL,
    )
  },
}

/** Returns the URL to pass to `new Worker` for a worker. */
export function workerEntry(name: WorkerName): URL {
  const file = workerFiles.locate(name)
  // A thread inherits --input-type from a program such as `node --input-type=module -e`, and then refuses to start from a file.
  if (!process.execArgv.some((flag) => flag.startsWith('--input-type'))) return file
  const load = `await import(${JSON.stringify(file.href)})`
  return new URL(`data:text/javascript,${encodeURIComponent(load)}`)
}
