import {
  DENY,
  OPERATIONS,
  PATTERNS,
  RESOURCES,
  WILDCARD,
} from '../../internal-topics/metadata/access-control-list.ts'
import type { AccessControlEntryRecord } from '../../protocol/messages/access-control-entry-record.ts'

/** One ACL, with the names that kafka-acls.sh prints. An unknown code stays a number. */
export interface AclSummary {
  /** Such as `TOPIC` or `TRANSACTIONAL_ID`. */
  readonly resourceType: string
  readonly resourceName: string
  /** `LITERAL` or `PREFIXED`. */
  readonly patternType: string
  readonly principal: string
  readonly host: string
  /** Such as `READ` or `DESCRIBE_CONFIGS`. */
  readonly operation: string
  /** `ALLOW` or `DENY`. */
  readonly permissionType: string
}

const ALL_RESOURCES = { ...RESOURCES, delegationToken: 6, user: 7 }
const PERMISSIONS = { deny: DENY, allow: 3 }

/** The ACLs in the order of their resources. */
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
