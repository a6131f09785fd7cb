import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import Verify from '../../src/commands/verify.ts'
import { temporaryFolder } from '../support/folders/temporary.ts'
import { logBytes } from '../support/folders/written-replicas.ts'
import { adminOf } from '../support/follower.ts'
import { addressOf, once, source } from '../support/mirrored.ts'
import { succeeds } from '../support/succeeds.ts'

it.each([0, Infinity])(
  'copies batches above a lowered segment.bytes, keeping %d',
  async (keepMs) => {
    const broker = await source({ topics: { t: { config: { 'max.message.bytes': '3000000' } } } })
    for (const size of [1_500_000, 10, 1_500_000, 1_500_000])
      await broker.seed('t', [{ value: randomBytes(size) }])
    const configEntries = [{ name: 'segment.bytes', value: '1048576' }]
    const admin = await adminOf(addressOf(broker))
    await admin.alterConfigs({
      validateOnly: false,
      resources: [{ type: 2, name: 't', configEntries }],
    })
    const { root } = await once(broker, temporaryFolder(), { keepMs })
    const [copied, original] = [root, broker.logs.root].map((each) => logBytes(join(each, 't-0')))
    expect(copied.equals(original)).toBe(true)
    await succeeds(Verify, root)
  },
)
