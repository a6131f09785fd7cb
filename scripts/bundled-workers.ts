/** The modules that threads and processes of commands run, below src and without `.ts`, and their files in the bundle. */
export const WORKERS: Readonly<Record<string, string>> = {
  'operations/verify/worker': 'worker-verify',
  'operations/read/search-worker': 'worker-search',
  'operations/summary/stats-worker': 'worker-stats',
  'operations/bench/stream-reader': 'worker-stream-reader',
  'stores/s3-worker': 'worker-s3',
  'storage/transfer/sendfile-worker': 'worker-sendfile',
  'storage/files/writer-worker': 'worker-writer',
  'storage/append/preparation-worker': 'worker-preparation',
  'server/metadata/snapshot-worker': 'worker-snapshot',
  'server/groups/consumer/pattern-worker': 'worker-pattern',
}
