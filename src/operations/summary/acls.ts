/** Converts ACL entries to the form that the `metadata` command prints. */
import {
  DENY,
  OPERATIONS,
  PATTERNS,
  RESOURCES,
  WILDCARD,
} from '../../kafka/internal-topics/metadata/access-control-list.ts'
import type { AccessControlEntryRecord } from '../../kafka/protocol/messages/access-control-entry-record.ts'

/**
 * One ACL entry, with the names that kafka-acls.sh prints. An unknown code is given as its number.
 */
export interface AclSummary {
  /** The resource type, such as `TOPIC` or `TRANSACTIONAL_ID`. */
  readonly resourceType: string
  readonly resourceName: string
  /** The pattern type, `LITERAL` or `PREFIXED`. */
  readonly patternType: string
  readonly principal: string
  readonly host: string
  /** The operation, such as `READ` or `DESCRIBE_CONFIGS`. */
  readonly operation: string
  /** The permission type, `ALLOW` or `DENY`. */
  readonly permissionType: string
}

const ALL_RESOURCES = { ...RESOURCES, delegationToken: 6, user: 7 }
const PERMISSIONS = { deny: DENY, allow: 3 }

/** Returns the entries with their codes as names, sorted by resource. */
export function aclSummaries(
  entries: Iterable<Omit<AccessControlEntryRecord, 'id'>>,
): AclSummary[] {
  return Array.from(entries, (entry) => ({
    resourceType: nameIn(ALL_RESOURCES, entry.resourceType),
    resourceName: entry.resourceName,
    patternType: nameIn(PATTERNS, entry.patternType),
    principal: entry.principal,
    host: entry.host,
    operation: nameIn(OPERATIONS, entry.operation),
    permissionType: nameIn(PERMISSIONS, entry.permissionType),
  }))
    .map((acl) => ({ acl, key: Object.values(acl).join('\0') }))
    .sort((a, b) => (a.key < b.key ? -1 : 1))
    .map(({ acl }) => acl)
}

export function appliesToTopic(acl: AclSummary, topic: string): boolean {
  const { resourceType, resourceName: name, patternType } = acl
  if (resourceType !== 'TOPIC') return false
  return patternType === 'PREFIXED' ? topic.startsWith(name) : name === topic || name === WILDCARD
}

function nameIn(codes: Readonly<Record<string, number>>, code: number): string {
  const name = Object.keys(codes).find((each) => codes[each] === code)
  return name?.replace(/[A-Z]/g, '_$&').toUpperCase() ?? String(code)
}
