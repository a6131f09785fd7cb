/** The ACLs that an adoption copies, so that its topics stay closed to those who could not use them. */
import { randomUuid } from '../../base/bytes/uuid.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  DENY,
  PATTERNS,
  RESOURCES,
  WILDCARD,
} from '../../internal-topics/metadata/access-control-list.ts'
import { RECORD_LEVELS } from '../../internal-topics/metadata/releases.ts'
import type { AccessControlEntryRecord as Acl } from '../../protocol/messages/access-control-entry-record.ts'
import type { Source } from './source.ts'

interface Topic {
  readonly topic: string
  readonly existed: boolean
  readonly sources: readonly Source[]
}

/**
 * A new log directory gets all ACLs of its one source. Among the topics of others, an ACL for a prefix or for the cluster would
 * give new rights, so there each adopted topic gets its ACLs under its own name, and an existing one only the denials.
 *
 * @param present the ACLs of the log directory; undefined for a new one
 * @param level its metadata.version
 * @throws InvalidArgumentError for an ACL that a Kafka of that level would ignore
 */
export function aclsToAdopt(
  topics: readonly Topic[],
  present: readonly Acl[] | undefined,
  level: number,
): readonly Acl[] {
  const [first = [], ...others] = listsOf(topics.flatMap(({ sources }) => sources))
  const ids = new Set(first.map(({ id }) => id))
  const isOneList = others.every(
    (list) => list.length === ids.size && list.every(({ id }) => ids.has(id)),
  )
  const acls = present === undefined && isOneList ? first : narrowed(topics, present ?? [])
  const ranged = acls.find(({ host }) => host.includes('/'))
  if (ranged === undefined || level >= RECORD_LEVELS.aclRanges) return acls
  throw new InvalidArgumentError(
    `an ACL is for the addresses ${ranged.host}, and ranges need Kafka 4.4`,
    { hint: 'adopt into a log directory with --release-version 4.4' },
  )
}

function narrowed(topics: readonly Topic[], present: readonly Acl[]): Acl[] {
  const known = new Set(present.map(keyOf))
  const added = new Map<string, Acl>()
  for (const { topic, existed, sources } of topics) {
    for (const acl of listsOf(sources).flat()) {
      if (!isAbout(acl, topic) || (existed && acl.permissionType !== DENY)) continue
      const own = { ...acl, id: randomUuid(), patternType: PATTERNS.literal, resourceName: topic }
      if (!known.has(keyOf(acl)) && !known.has(keyOf(own))) added.set(keyOf(own), own)
    }
  }
  return [...added.values()]
}

function listsOf(sources: readonly Source[]): (readonly Acl[])[] {
  return [...new Set(sources.map(({ from }) => from.acls))]
}

function isAbout({ resourceType, patternType, resourceName }: Acl, topic: string): boolean {
  if (resourceType !== RESOURCES.topic) return false
  if (patternType === PATTERNS.prefixed) return topic.startsWith(resourceName)
  return resourceName === topic || resourceName === WILDCARD
}

function keyOf(acl: Acl): string {
  const { resourceType, patternType, resourceName, principal, host, operation } = acl
  return JSON.stringify([
    resourceType,
    patternType,
    resourceName,
    principal,
    host,
    operation,
    acl.permissionType,
  ])
}

/** A sentence on the ACLs that were copied; none without any. */
export function aclNotes({ length }: readonly Acl[]): string[] {
  if (length === 0) return []
  const count = length === 1 ? '1 ACL was' : `${length} ACLs were`
  return [`${count} copied; a broker enforces ACLs only with authorizer.class.name`]
}
