/** Sums up single logs ahead of `stats`. */
import { parentPort } from 'node:worker_threads'
import { type AheadOrder, workAhead } from '../../base/platform/work-ahead.ts'
import { logSummer, type StatsJob } from './stats-ahead.ts'

const port = parentPort
port?.once('message', (order: AheadOrder<StatsJob>) => workAhead(order, logSummer(order.job), port))
