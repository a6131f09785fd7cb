import { expect, it } from 'vitest'
import { type ClientQuota, quotaKey } from '../../../src/kafka/internal-topics/metadata/image.ts'
import { QuotaLimits } from '../../../src/server/quotas/limits.ts'

const NAME = 'producer_byte_rate'

function quota(entity: Readonly<Record<string, string | null>>, bound: number): ClientQuota {
  return { entity: new Map(Object.entries(entity)), values: new Map([[NAME, bound]]) }
}

function limitsOf(quotas: readonly ClientQuota[], name: string): QuotaLimits {
  return new QuotaLimits(new Map(quotas.map((each) => [quotaKey(each.entity), each])), name)
}

/** From the most specific on. */
const LEVELS = [
  quota({ user: 'ada', 'client-id': 'shop' }, 1),
  quota({ user: 'ada', 'client-id': null }, 2),
  quota({ user: 'ada' }, 3),
  quota({ user: null, 'client-id': 'shop' }, 4),
  quota({ user: null, 'client-id': null }, 5),
  quota({ user: null }, 6),
  quota({ 'client-id': 'shop' }, 7),
  quota({ 'client-id': null }, 8),
]

it('the most specific quota applies, and who shares it is whom it names', () => {
  const found = LEVELS.map((_, from) =>
    limitsOf(LEVELS.slice(from), NAME).of({ user: 'ada', clientId: 'shop' }),
  )
  expect(found).toEqual([
    { user: 'ada', clientId: 'shop', bound: 1 },
    { user: 'ada', clientId: 'shop', bound: 2 },
    { user: 'ada', clientId: '', bound: 3 },
    { user: 'ada', clientId: 'shop', bound: 4 },
    { user: 'ada', clientId: 'shop', bound: 5 },
    { user: 'ada', clientId: '', bound: 6 },
    { user: '', clientId: 'shop', bound: 7 },
    { user: '', clientId: 'shop', bound: 8 },
  ])
})

it('a client without a name has the quotas of its user only', () => {
  const limits = limitsOf(LEVELS, NAME)
  expect(limits.of({ user: 'ada', clientId: '' })?.bound).toBe(3)
  expect(limitsOf(LEVELS.slice(6), NAME).of({ user: 'ada', clientId: '' })).toBeUndefined()
})

it('others have the defaults, or no limit', () => {
  const other = { user: 'bob', clientId: 'bank' }
  expect(limitsOf(LEVELS, NAME).of(other)?.bound).toBe(5)
  expect(limitsOf(LEVELS.slice(6, 7), NAME).of(other)).toBeUndefined()
  expect(limitsOf(LEVELS, 'consumer_byte_rate').of(other)).toBeUndefined()
})
