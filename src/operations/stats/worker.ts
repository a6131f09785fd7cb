/**
 * The entry point of the worker threads that sum up single segments ahead of the `stats` command
 * (operations/stats/sums-ahead.ts).
 */
import { parentPort } from 'node:worker_threads'
import { serveTasks } from '../../base/platform/work-ahead.ts'
import { logSummer } from './sums-ahead.ts'

serveTasks(parentPort, logSummer)
