import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { runToCompletion } from '../../../src/base/concurrency/steps.ts'
import { AccessControlList } from '../../../src/kafka/internal-topics/metadata/access-control-list.ts'
import { startBroker } from '../../../src/server/index.ts'
import { Authorizer } from '../../../src/server/security/authorizer.ts'
import { atEndOfTest } from '../../support/cleanup.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import {
  AUTHORIZER_CONFIG,
  CLIENTS,
  createForHosts,
  HOSTS,
  RANGE_VERSIONS,
  type RangeAnswers,
  RECORDED_RANGES,
} from '../../support/kafka/acl-ranges.ts'

const kafka = JSON.parse(readFileSync(RECORDED_RANGES, 'utf8')) as RangeAnswers
const [DENY, ALLOW] = [2, 3]

function entry(host: string, permissionType: number) {
  const resource = { resourceType: 2, resourceName: 'a', patternType: 3 }
  const id = `${host} ${permissionType}`
  return { id, ...resource, principal: 'User:*', host, operation: 4, permissionType }
}

/** The clients that may write to the topic, which are also those that may write to any. */
function writersOf(list: AccessControlList): string[] {
  const authorizer = new Authorizer({ list: () => list, superUsers: '', allowsUnlisted: false })
  return CLIENTS.filter((client) => {
    const rights = authorizer.rightsOf('ada', client)
    const may = rights.may('write', 'topic', 'a')
    expect(runToCompletion(rights.mayToAny('write', 'topic'))).toBe(may)
    return may
  })
}

test('an ACL allows and denies the addresses that it does in Kafka 4.4.0', () => {
  const allowed = HOSTS.map((host) => [
    host,
    writersOf(new AccessControlList([entry(host, ALLOW)])),
  ])
  const denied = HOSTS.map((host) => {
    const writers = writersOf(new AccessControlList([entry('*', ALLOW), entry(host, DENY)]))
    return [host, CLIENTS.filter((client) => !writers.includes(client))]
  })
  expect(Object.fromEntries(allowed)).toEqual(kafka.matched)
  expect(Object.fromEntries(denied)).toEqual(kafka.matched)
})

test('the other ranges apply after each ACL is deleted', () => {
  const widthOf = (host: string) => kafka.matched[host]?.length ?? 0
  const hosts = HOSTS.toSorted((a, b) => widthOf(b) - widthOf(a))
  const list = new AccessControlList(hosts.map((host) => entry(host, ALLOW)))
  for (const [i, host] of hosts.entries()) {
    list.delete(entry(host, ALLOW).id)
    const left = hosts.slice(i + 1).flatMap((each) => kafka.matched[each])
    expect(writersOf(list)).toEqual(CLIENTS.filter((client) => left.includes(client)))
  }
})

test.each(RANGE_VERSIONS)(
  'at metadata.version %s, CreateAcls accepts the hosts that Kafka 4.4.0 accepts',
  async (releaseVersion) => {
    const options = { dir: temporaryDir(), port: 0, brokerConfig: AUTHORIZER_CONFIG }
    const broker = await startBroker({ ...options, releaseVersion })
    atEndOfTest(() => broker.close())
    expect(await createForHosts(broker.address)).toEqual(kafka.created[releaseVersion])
  },
)
