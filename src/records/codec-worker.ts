/**
 * The entry point of a worker thread of the codec pool (records/codec-pool.ts). The worker receives
 * the pool's shared memory in one message, and runs jobs from it until the pool is closed.
 */
import { parentPort } from 'node:worker_threads'
import { CodecSlots } from './codec-slots.ts'
import { collectBuffersAbove } from '../base/platform/collect-buffers.ts'

/** After a job, the worker collects garbage if its buffers take more than this many bytes. */
const GARBAGE_BYTES = 24 * 1024 * 1024

parentPort?.once('message', (shared: SharedArrayBuffer) =>
  new CodecSlots(shared).work(() => collectBuffersAbove(GARBAGE_BYTES)),
)
