import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, it } from 'vitest'
import { ScramExchange, scramVerifier } from '../../../src/server/security/scram.ts'

setFlagsFromString('--expose-gc')
const gc = runInNewContext('gc') as () => void

it('an exchange keeps no part of a long first message', async () => {
  const verifier = await scramVerifier('SCRAM-SHA-256', 'secret')
  const name = 'a-name-long-enough-to-be-a-slice'
  const token = Buffer.from(`n,a=${name},n=${name},r=${'x'.repeat(16_000)}`)
  const exchanges = Array.from(
    { length: 1000 },
    () => new ScramExchange('SCRAM-SHA-256', () => Promise.resolve(verifier)),
  )
  gc()
  const before = process.memoryUsage().heapUsed
  for (const exchange of exchanges) expect((await exchange.step(token)).kind).toBe('challenge')
  gc()
  expect((process.memoryUsage().heapUsed - before) / exchanges.length).toBeLessThan(8000)
})
