import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'

/**
 * Systems give connections a local port from 32,768 (Linux) or 49,152 on. None of them takes one of these between the search
 * and the moment when a server listens on it.
 */
const LOWEST_PORT = 15_000
/** Each worker of Vitest has its own range, so that it cannot take the port of a broker that another one has stopped. */
const RANGES = 4
const RANGE_SIZE = 4400
const FIRST_PORT = LOWEST_PORT + (Number(process.env['VITEST_POOL_ID'] ?? 0) % RANGES) * RANGE_SIZE
const LAST_PORT = FIRST_PORT + RANGE_SIZE - 1

let next = randomInt(FIRST_PORT, LAST_PORT + 1)

/** A port of this machine that nothing listens on, and another one each time. */
export async function freePort(): Promise<number> {
  for (let tries = 0; tries < RANGE_SIZE; tries++) {
    const port = next
    next = port === LAST_PORT ? FIRST_PORT : port + 1
    if (await isFree(port)) return port
  }
  throw new Error(`no port from ${FIRST_PORT} to ${LAST_PORT} is free`)
}

async function isFree(port: number): Promise<boolean> {
  const server = createServer().listen(port, '127.0.0.1')
  try {
    await once(server, 'listening')
  } catch {
    return false
  }
  server.close()
  await once(server, 'close')
  return true
}
