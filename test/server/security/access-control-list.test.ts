import * as fc from 'fast-check'
import { describe, expect, it, test, vi } from 'vitest'
import type { AccessControlEntryRecord } from '../../../src/kafka/protocol/messages/access-control-entry-record.ts'
import {
  AccessControlList,
  OPERATIONS,
  PATTERNS,
} from '../../../src/kafka/internal-topics/metadata/access-control-list.ts'
import {
  ALL_RIGHTS,
  authorizedOperations,
  Authorizer,
  type Rights,
} from '../../../src/server/security/authorizer.ts'
import { runToCompletion, type Steps } from '../../../src/base/concurrency/steps.ts'

const [TOPIC, CLUSTER] = [2, 4]
const [DENY, ALLOW] = [2, 3]

let lastId = 0

function entry(given: Partial<AccessControlEntryRecord>): AccessControlEntryRecord {
  return {
    ...{ id: String(lastId++), resourceType: TOPIC, resourceName: 'orders' },
    ...{ patternType: PATTERNS.literal, principal: 'User:ada', host: '*' },
    ...{ operation: OPERATIONS.read, permissionType: ALLOW },
    ...given,
  }
}

function rightsOf(
  entries: readonly Partial<AccessControlEntryRecord>[],
  options: { readonly user?: string; readonly superUsers?: string; readonly open?: boolean } = {},
): Rights {
  const { user = 'ada', superUsers = '', open = false } = options
  const list = new AccessControlList(entries.map(entry))
  const authorizer = new Authorizer({ list: () => list, superUsers, allowsUnlisted: open })
  return authorizer.rightsOf(user, '::ffff:10.0.0.7')
}

describe('a list', () => {
  it('allows what it names, to whom it names, from where it names', () => {
    const rights = rightsOf([{ host: '10.0.0.7' }])
    expect(rights.may('read', 'topic', 'orders')).toBe(true)
    expect(rights.may('write', 'topic', 'orders')).toBe(false)
    expect(rights.may('read', 'topic', 'orders-eu')).toBe(false)
    expect(rights.may('read', 'group', 'orders')).toBe(false)
    expect(rightsOf([{}], { user: 'bob' }).may('read', 'topic', 'orders')).toBe(false)
    expect(rightsOf([{ host: '10.0.0.8' }]).may('read', 'topic', 'orders')).toBe(false)
  })

  it('can be for every user, every name, and names that begin alike', () => {
    const everybody = rightsOf([{ principal: 'User:*' }], { user: 'bob' })
    expect(everybody.may('read', 'topic', 'orders')).toBe(true)
    expect(rightsOf([{ resourceName: '*' }]).may('read', 'topic', 'x')).toBe(true)
    const begins = rightsOf([{ resourceName: 'or', patternType: PATTERNS.prefixed }])
    expect(begins.may('read', 'topic', 'or')).toBe(true)
    expect(begins.may('read', 'topic', 'orders')).toBe(true)
    expect(begins.may('read', 'topic', 'o')).toBe(false)
  })

  it('denies before it allows', () => {
    const denied = { resourceName: '*', permissionType: DENY, operation: OPERATIONS.all }
    expect(rightsOf([{}, denied]).may('read', 'topic', 'orders')).toBe(false)
  })

  it('implies a description if it allows something else, and not if it denies', () => {
    for (const operation of ['read', 'write', 'delete', 'alter'] as const) {
      const rights = rightsOf([{ operation: OPERATIONS[operation] }])
      expect(rights.may('describe', 'topic', 'orders')).toBe(true)
      expect(rights.may('describeConfigs', 'topic', 'orders')).toBe(false)
    }
    const configs = rightsOf([{ operation: OPERATIONS.alterConfigs }])
    expect(configs.may('describeConfigs', 'topic', 'orders')).toBe(true)
    expect(configs.may('describe', 'topic', 'orders')).toBe(false)
    const some = rightsOf([{ permissionType: DENY }, { operation: OPERATIONS.write }])
    expect(some.may('describe', 'topic', 'orders')).toBe(true)
  })
})

test('a list that has changed decides as one that has always been so', async () => {
  const names = ['a', 'ab', 'abc', 'b', '*']
  const any = fc.record({
    id: fc.constantFrom('1', '2', '3', '4'),
    resourceName: fc.constantFrom(...names),
    patternType: fc.constantFrom(PATTERNS.literal, PATTERNS.prefixed),
    permissionType: fc.constantFrom(DENY, ALLOW),
  })
  const decisions = (list: AccessControlList): readonly unknown[] => {
    const requester = { principal: 'User:ada', host: '10.0.0.7' }
    const each = names.map((name) => list.allows(requester, 'read', 'topic', name))
    return [list.size, ...each, runToCompletion(list.allowsAny(requester, 'read', 'topic'))]
  }
  const changes = fc.array(fc.oneof(any, fc.record({ id: fc.constantFrom('1', '2', '3', '4') })))
  await fc.assert(
    fc.property(changes, (all) => {
      const list = new AccessControlList()
      for (const change of all) {
        if ('resourceName' in change) list.add(entry(change))
        else list.delete(change.id)
        expect(decisions(list)).toEqual(decisions(new AccessControlList(list.values())))
      }
    }),
  )
})

test('without a list for a resource the settings decide', () => {
  const other = { principal: 'User:bob' }
  expect(rightsOf([]).may('read', 'topic', 'orders')).toBe(false)
  expect(rightsOf([], { open: true }).may('read', 'topic', 'orders')).toBe(true)
  expect(rightsOf([other], { open: true }).may('read', 'topic', 'orders')).toBe(false)
})

test('super users may do everything', () => {
  const superUsers = ' User:root ; User:ada;'
  expect(rightsOf([{ permissionType: DENY }], { superUsers })).toBe(ALL_RIGHTS)
  expect(() => rightsOf([], { superUsers: 'ada' })).toThrow('super.users has "ada", not User:ada')
})

test.each([
  [[{ operation: OPERATIONS.write }], true],
  [[{ operation: OPERATIONS.read }], false],
  [[{ operation: OPERATIONS.write }, { operation: OPERATIONS.all, permissionType: DENY }], false],
  [
    [
      { operation: OPERATIONS.write },
      {
        ...{ operation: OPERATIONS.write, permissionType: DENY },
        ...{ resourceName: 'ord', patternType: PATTERNS.prefixed },
      },
    ],
    false,
  ],
  [
    [
      { operation: OPERATIONS.write, resourceName: '*' },
      { operation: OPERATIONS.write, permissionType: DENY },
    ],
    true,
  ],
])('a user may write to some topic: %j', (entries, expected) => {
  expect(runToCompletion(rightsOf(entries).mayToAny('write', 'topic'))).toBe(expected)
})

test('operations are a set of bits', () => {
  const rights = rightsOf([
    { operation: OPERATIONS.write },
    { resourceType: CLUSTER, resourceName: 'kafka-cluster', operation: OPERATIONS.create },
  ])
  const bits = (...names: readonly (keyof typeof OPERATIONS)[]): number =>
    names.reduce((set, name) => set | (1 << OPERATIONS[name]), 0)
  expect(authorizedOperations(rights, 'topic', 'orders')).toBe(bits('write', 'describe'))
  expect(authorizedOperations(rights, 'cluster')).toBe(bits('create'))
  expect(authorizedOperations(ALL_RIGHTS, 'group', 'any')).toBe(
    bits('read', 'delete', 'describe', 'describeConfigs', 'alterConfigs'),
  )
})

it('a look-up reads no entry of another user', () => {
  let reads = 0
  const others = Array.from({ length: 100 }, (_, i) => ({
    ...entry({ resourceName: '*', principal: `User:u${i}` }),
    get operation() {
      reads++
      return OPERATIONS.read
    },
  }))
  const list = new AccessControlList(others)
  const requester = { principal: 'User:u7', host: '10.0.0.7' }
  expect(list.allows(requester, 'read', 'topic', 'orders')).toBe(true)
  expect(runToCompletion(list.allowsAny(requester, 'read', 'topic'))).toBe(true)
  expect(reads).toBeLessThanOrEqual(4)
})

it('the search for any right ends at the first that is not denied', () => {
  let reads = 0
  const entries = Array.from({ length: 100 }, (_, i) => ({
    ...entry({ resourceName: `t${i}` }),
    get operation() {
      reads++
      return OPERATIONS.read
    },
  }))
  const requester = { principal: 'User:ada', host: '10.0.0.7' }
  expect(
    runToCompletion(new AccessControlList(entries).allowsAny(requester, 'read', 'topic')),
  ).toBe(true)
  expect(reads).toBeLessThanOrEqual(2)
})

it('a look-up reads no entry for another address', () => {
  let reads = 0
  const entries = Array.from({ length: 100 }, (_, i) => ({
    ...entry({}),
    get host() {
      reads++
      return `10.0.0.${i}`
    },
  }))
  const list = new AccessControlList(entries)
  reads = 0
  const from = (host: string): boolean | undefined =>
    list.allows({ principal: 'User:ada', host }, 'read', 'topic', 'orders')
  expect([from('10.0.0.7'), from('10.0.1.7')]).toEqual([true, false])
  expect(reads).toBeLessThanOrEqual(2)
  list.delete(entries[7]?.id ?? '')
  expect([from('10.0.0.7'), from('10.0.0.8')]).toEqual([false, true])
})

it.each([
  ['d', true],
  ['e', true],
  ['a', true],
  ['z', true],
  ['xy', false],
  ['x', false],
  ['da', false],
  ['dab-c', false],
])('the search for any right does not cut each name to each denied length: %s', (last, isFree) => {
  const denial = { patternType: PATTERNS.prefixed, permissionType: DENY }
  const prefixes = [...Array.from({ length: 50 }, (_, i) => 'x'.repeat(i + 1)), 'da', 'daa']
  const list = new AccessControlList([
    ...[...prefixes, 'd'.repeat(60)].map((resourceName) => entry({ ...denial, resourceName })),
    ...Array.from({ length: 1000 }, (_, i) => entry({ resourceName: `${i}`.padStart(70, 'd') })),
    entry({ resourceName: last }),
  ])
  const slice = vi.spyOn(String.prototype, 'slice')
  const answer = runToCompletion(
    list.allowsAny({ principal: 'User:ada', host: '10.0.0.7' }, 'read', 'topic'),
  )
  const cuts = slice.mock.calls.length
  slice.mockRestore()
  expect(answer).toBe(isFree)
  expect(cuts).toBeLessThan(10_000)
})

it('the search for any right takes steps, begins again after a change, and gives up after three', () => {
  const denial = entry({ resourceName: 't', patternType: PATTERNS.prefixed, permissionType: DENY })
  const permissions = Array.from({ length: 5000 }, (_, i) => entry({ resourceName: `t${i}` }))
  const list = new AccessControlList([denial, ...permissions])
  const authorizer = new Authorizer({ list: () => list, superUsers: '', allowsUnlisted: false })
  const search = (): Steps<boolean | undefined> =>
    authorizer.rightsOf('ada', '10.0.0.7').mayToAny('read', 'topic')
  expect([...search()]).toHaveLength(2)
  expect(runToCompletion(search())).toBe(false)
  const disturbed = search()
  for (const { id } of permissions.slice(0, 3)) {
    disturbed.next()
    list.delete(id)
  }
  expect(disturbed.next()).toEqual({ done: true, value: undefined })
  const steps = search()
  steps.next()
  list.delete(denial.id)
  expect(runToCompletion(steps)).toBe(true)
})

it('a look-up compares a name with few of the prefixes that fit', () => {
  const prefix = (i: number): AccessControlEntryRecord =>
    entry({ patternType: PATTERNS.prefixed, resourceName: 'g'.repeat(i + 1) })
  const list = new AccessControlList(Array.from({ length: 100 }, (_, i) => prefix(i)))
  const requester = { principal: 'User:ada', host: '10.0.0.7' }
  const slice = vi.spyOn(String.prototype, 'slice')
  const answer = list.allows(requester, 'read', 'topic', 'g'.repeat(200))
  const cuts = slice.mock.calls.length
  slice.mockRestore()
  expect([answer, cuts]).toEqual([true, 2])
})

it('a prefix counts until its last entry is deleted', () => {
  const prefix = { patternType: PATTERNS.prefixed, resourceName: 'ord' }
  const entries = [entry(prefix), entry({ ...prefix, permissionType: DENY })]
  const list = new AccessControlList(entries)
  const answers = entries.toReversed().map(({ id }) => {
    list.delete(id)
    return list.allows({ principal: 'User:ada', host: '10.0.0.7' }, 'read', 'topic', 'orders')
  })
  expect(answers).toEqual([true, undefined])
})

it('the search for any right takes more steps for longer names', () => {
  const stepsFor = (length: number): number => {
    const list = new AccessControlList([
      entry({ resourceName: 't', patternType: PATTERNS.prefixed, permissionType: DENY }),
      ...Array.from({ length: 50 }, (_, i) =>
        entry({ resourceName: `${i}`.padStart(length, 't') }),
      ),
    ])
    return [...list.allowsAny({ principal: 'User:ada', host: '10.0.0.7' }, 'read', 'topic')].length
  }
  expect([stepsFor(10), stepsFor(32_000)]).toEqual([0, 50])
})

it('a user with thousands of permissions gets any right without a pause', () => {
  const list = new AccessControlList(
    Array.from({ length: 5000 }, (_, i) => entry({ resourceName: `t${i}` })),
  )
  const search = list.allowsAny({ principal: 'User:ada', host: '10.0.0.7' }, 'read', 'topic')
  expect(search.next()).toEqual({ done: true, value: true })
})
