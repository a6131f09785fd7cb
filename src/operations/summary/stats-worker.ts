/** Sums up single logs ahead of `stats`. */
import { parentPort } from 'node:worker_threads'
import { serveTasks } from '../../base/platform/work-ahead.ts'
import { logSummer } from './stats-ahead.ts'

serveTasks(parentPort, logSummer)
