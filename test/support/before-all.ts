import { once } from 'node:events'
import { accessSync, constants, statfsSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { useDummyAws } from './remote/dummy-aws.ts'

/** Where Linux keeps files in memory. */
const IN_MEMORY = '/dev/shm'
/** Tests keep up to a tenth of it at a time. */
const NEEDED_BYTES = 8 * 2 ** 30
/** A test sets the proxy and the authorities that it is about. */
const NETWORK_VARIABLES = /^((https?|all|no)_proxy|REQUESTS_CA_BUNDLE|SSL_CERT_FILE)$/i

/** Before all tests. */
export async function setup(): Promise<() => void> {
  drawSeed()
  if (process.env['TMPDIR'] === undefined && hasRoomInMemory()) process.env['TMPDIR'] = IN_MEMORY
  const close = await confineAwsSdk()
  for (const name of Object.keys(process.env)) {
    if (NETWORK_VARIABLES.test(name)) Reflect.deleteProperty(process.env, name)
  }
  return close
}

/** Whatever path a test passes, the AWS SDK finds no real credentials, and no other server than one here that denies everything. */
async function confineAwsSdk(): Promise<() => void> {
  const server = createServer((_, response) => response.writeHead(403).end())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  useDummyAws(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  return () => server.close().closeAllConnections()
}

/** Without SEED in the environment every run has inputs of its own, and says which. */
function drawSeed(): void {
  if (process.env['SEED'] !== undefined) return
  process.env['SEED'] = String(Date.now() % 2 ** 31)
  console.error(`SEED=${process.env['SEED']} repeats this run`)
}

/** An eighth of the time would go into creating and removing small files on a disk. */
function hasRoomInMemory(): boolean {
  try {
    accessSync(IN_MEMORY, constants.W_OK)
    const { bavail, bsize } = statfsSync(IN_MEMORY)
    return bavail * bsize >= NEEDED_BYTES
  } catch {
    return false
  }
}
