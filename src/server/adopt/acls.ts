/**
 * Chooses the ACLs that `kafkats adopt` copies along with partitions, so that the adopted topics
 * stay closed to the users who had no access to them.
 */
import { randomUuid } from '../../base/bytes/uuid.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import {
  DENY,
  PATTERNS,
  RESOURCES,
  WILDCARD,
} from '../../kafka/internal-topics/metadata/access-control-list.ts'
import { RECORD_LEVELS } from '../../kafka/internal-topics/metadata/releases.ts'
import type { AccessControlEntryRecord as Acl } from '../../kafka/protocol/messages/access-control-entry-record.ts'
import type { AdoptionSource } from './source.ts'

/** An adopted topic, with the partition directories that are copied for it. */
interface Topic {
  readonly topic: string
  /** Whether the destination already had the topic. */
  readonly existed: boolean
  readonly sources: readonly AdoptionSource[]
}

/**
 * Returns the ACLs to add to the destination log directory.
 *
 * A new log directory gets all ACLs of its sources, if they all have the same list. In any other
 * case an ACL for a prefix or for the cluster could grant rights on unrelated topics. Each adopted
 * topic then gets its ACLs under its literal name, and a topic that already existed gets only the
 * DENY entries.
 *
 * @param present the ACLs that the log directory already has; undefined for a new directory
 * @param level the log directory's `metadata.version`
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
  const acls = present === undefined && isOneList ? first : narrowToTopics(topics, present ?? [])
  // A host with a slash is a range of addresses in CIDR notation.
  const ranged = acls.find(({ host }) => host.includes('/'))
  if (ranged === undefined || level >= RECORD_LEVELS.aclRanges) return acls
  throw new InvalidArgumentError(
    `an ACL is for the addresses ${ranged.host}, and ranges need Kafka 4.4`,
    { hint: 'adopt into a log directory with --release-version 4.4' },
  )
}

/**
 * Rewrites the ACLs that match each topic as literal ACLs of that topic, except those in `present`.
 */
function narrowToTopics(topics: readonly Topic[], present: readonly Acl[]): Acl[] {
  const known = new Set(present.map(keyOf))
  const added = new Map<string, Acl>()
  for (const { topic, existed, sources } of topics) {
    for (const acl of listsOf(sources).flat()) {
      if (!matchesTopic(acl, topic) || (existed && acl.permissionType !== DENY)) continue
      const own = { ...acl, id: randomUuid(), patternType: PATTERNS.literal, resourceName: topic }
      if (!known.has(keyOf(acl)) && !known.has(keyOf(own))) added.set(keyOf(own), own)
    }
  }
  return [...added.values()]
}

/** Returns the ACL list of each distinct source log directory. */
function listsOf(sources: readonly AdoptionSource[]): (readonly Acl[])[] {
  return [...new Set(sources.map(({ from }) => from.acls))]
}

function matchesTopic({ resourceType, patternType, resourceName }: Acl, topic: string): boolean {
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

/** Returns a note on the number of copied ACLs, or no note if none were copied. */
export function aclNotes({ length }: readonly Acl[]): string[] {
  if (length === 0) return []
  const count = length === 1 ? '1 ACL was' : `${length} ACLs were`
  return [`${count} copied; a broker enforces ACLs only with authorizer.class.name`]
}
