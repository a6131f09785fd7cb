import * as fc from 'fast-check'
import { afterAll, beforeAll, expect, test } from 'vitest'
import {
  AccessControlList,
  type Operation,
  OPERATIONS,
  type Resource,
  RESOURCES,
} from '../../../src/kafka/internal-topics/metadata/access-control-list.ts'
import { Authorizer } from '../../../src/server/security/authorizer.ts'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { KafkaOracle } from '../../support/kafka/oracle.ts'

/** Any lists over few names, so that they meet; Kafka's StandardAuthorizer decides, too. */

let kafka: KafkaOracle
beforeAll(async () => {
  kafka = await KafkaOracle.start('Authorizations')
})
afterAll(() => kafka.close())

const NAMES = ['a', 'ab', 'abc', 'b', 'hardcode', '*']
const [USERS, HOSTS] = [
  ['ada', 'bob', 'root'],
  ['10.0.0.7', '10.0.0.8'],
]
const asked = (Object.keys(OPERATIONS) as (keyof typeof OPERATIONS)[]).filter(
  (name): name is Operation => name !== 'all',
)
const entry = fc.tuple(
  fc.constantFrom(...Object.values(RESOURCES)),
  fc.constantFrom(...NAMES),
  fc.constantFrom(3, 4),
  fc.constantFrom('User:*', ...USERS.map((name) => `User:${name}`)),
  fc.constantFrom('*', ...HOSTS),
  fc.constantFrom(...Object.values(OPERATIONS)),
  fc.constantFrom(2, 3, 3),
)
const question = fc.tuple(
  fc.constantFrom(...USERS),
  fc.constantFrom(...HOSTS),
  fc.constantFrom(...asked),
  fc.constantFrom(...(Object.keys(RESOURCES) as Resource[])),
  fc.constantFrom(...NAMES.slice(0, -1), null),
)

test('allows what Kafka allows', async () => {
  const lists = fc.uniqueArray(entry, { maxLength: 12, selector: (each) => each.join() })
  const questions = fc.array(question, { minLength: 100, maxLength: 100 })
  await fc.assert(
    fc.property(lists, questions, fc.boolean(), async (entries, all, open) => {
      const list = new AccessControlList(
        entries.map(([resourceType, resourceName, patternType, principal, host, ...rest], i) => {
          const [operation, permissionType] = rest
          const resource = { resourceType, resourceName, patternType }
          return { id: String(i), ...resource, principal, host, operation, permissionType }
        }),
      )
      const authorizer = new Authorizer({
        ...{ list: () => list, superUsers: 'User:root', allowsUnlisted: open },
      })
      const { allowed } = await kafka.ask({
        ...{ cmd: 'authorize', open, entries },
        questions: all.map(([user, host, operation, resource, name]) => {
          return [user, host, OPERATIONS[operation], RESOURCES[resource], name]
        }),
      })
      const own = all.map(([user, host, operation, resource, name]) => {
        const rights = authorizer.rightsOf(user, host)
        return name === null
          ? runToCompletion(rights.mayToAny(operation, resource))
          : rights.may(operation, resource, name)
      })
      expect(own).toEqual(allowed)
    }),
    { numRuns: 300 },
  )
}, 120_000)
