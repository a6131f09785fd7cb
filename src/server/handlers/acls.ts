/** The handlers of DescribeAcls, CreateAcls and DeleteAcls. */
import { randomUuid } from '../../base/bytes/uuid.ts'
import { textKey } from '../../base/collections/safe-key.ts'
import { parseAddressRange } from '../../base/text/address-range.ts'
import { metadataLevel, RECORD_LEVELS } from '../../kafka/internal-topics/metadata/releases.ts'
import type { MetadataChange, MetadataStore } from '../../kafka/internal-topics/metadata/image.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import { CREATE_ACLS_REQUEST } from '../../kafka/protocol/messages/create-acls-request.ts'
import { CREATE_ACLS_RESPONSE } from '../../kafka/protocol/messages/create-acls-response.ts'
import { DELETE_ACLS_REQUEST } from '../../kafka/protocol/messages/delete-acls-request.ts'
import { DELETE_ACLS_RESPONSE } from '../../kafka/protocol/messages/delete-acls-response.ts'
import {
  DESCRIBE_ACLS_REQUEST,
  type DescribeAclsRequest,
} from '../../kafka/protocol/messages/describe-acls-request.ts'
import {
  type AclDescription,
  DESCRIBE_ACLS_RESPONSE,
  type DescribeAclsResource,
  type DescribeAclsResponse,
} from '../../kafka/protocol/messages/describe-acls-response.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import type { AccessControlEntryRecord } from '../../kafka/protocol/messages/access-control-entry-record.ts'
import {
  apiError,
  type ApiError,
  attemptedInSteps,
  CLUSTER_REFUSED,
  isApiFailure,
} from '../replicas/api-error.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import {
  DENY,
  OPERATIONS,
  PATTERNS,
  RESOURCES,
  WILDCARD,
} from '../../kafka/internal-topics/metadata/access-control-list.ts'
import { eachInSteps, mapStepByStep, type Steps } from '../../base/concurrency/steps.ts'
import { type Authorizer, CLUSTER_NAME } from '../security/authorizer.ts'
import type { AdminServices } from '../services.ts'

/** The code in a filter that matches any resource type, pattern type, operation or permission. */
const ANY = 1
const ALLOW = 3
/**
 * The highest valid resource type. It is that of users, which are a resource for delegation tokens.
 */
const LAST_RESOURCE_TYPE = 7

/**
 * The errors of a broker without an authorizer.
 *
 * Kafka: core/server/AclApis.scala
 */
const DESCRIBE_REFUSED = apiError('SECURITY_DISABLED', 'No Authorizer is configured on the broker')
const ALTER_REFUSED = apiError('SECURITY_DISABLED', 'No Authorizer is configured.')

export function describeAclsHandler({ authorizer }: AdminServices): ApiHandler {
  return serveApi({
    api: APIS.DescribeAcls,
    request: DESCRIBE_ACLS_REQUEST,
    response: DESCRIBE_ACLS_RESPONSE,
    cost: { listsAll: () => true },
    handle: (filter, { rights }) => {
      if (!rights.may('describe', 'cluster')) {
        return { throttleTimeMs: 0, ...CLUSTER_REFUSED, resources: [] }
      }
      if (authorizer === undefined) {
        return { throttleTimeMs: 0, ...DESCRIBE_REFUSED, resources: [] }
      }
      return describeMatching([...authorizer.entries], filter)
    },
  })
}

/** Kafka: common/resource/ResourcePatternFilter.java, common/acl/AccessControlEntryFilter.java */
function matches(entry: AccessControlEntryRecord, filter: DescribeAclsRequest): boolean {
  const {
    resourceNameFilter: name,
    patternTypeFilter: pattern,
    principalFilter,
    hostFilter,
  } = filter
  const isAny = (asked: number, own: number): boolean => asked === ANY || asked === own
  // The pattern type MATCH also finds the prefixed and wildcard ACLs that apply to the name.
  const isNamed =
    name === null ||
    name === entry.resourceName ||
    (pattern === PATTERNS.match &&
      (entry.patternType === PATTERNS.prefixed
        ? name.startsWith(entry.resourceName)
        : entry.resourceName === WILDCARD))
  return (
    isNamed &&
    isAny(filter.resourceTypeFilter, entry.resourceType) &&
    (pattern === PATTERNS.match || isAny(pattern, entry.patternType)) &&
    (principalFilter === null || principalFilter === entry.principal) &&
    (hostFilter === null || hostFilter === entry.host) &&
    isAny(filter.operation, entry.operation) &&
    isAny(filter.permissionType, entry.permissionType)
  )
}

function* describeMatching(
  entries: readonly AccessControlEntryRecord[],
  filter: DescribeAclsRequest,
): Steps<DescribeAclsResponse> {
  const resources = new Map<string, DescribeAclsResource & { readonly acls: AclDescription[] }>()
  yield* eachInSteps(entries, (entry) => {
    if (!matches(entry, filter)) return
    const { resourceType, resourceName, patternType } = entry
    const key = textKey(`${resourceType} ${patternType} ${resourceName}`)
    const resource = resources.get(key) ?? { resourceType, resourceName, patternType, acls: [] }
    resources.set(key, resource)
    resource.acls.push(entry)
  })
  return {
    throttleTimeMs: 0,
    errorCode: ERROR_CODES.NONE,
    // Kafka sends an empty message here, not null.
    errorMessage: '',
    resources: [...resources.values()],
  }
}

/** Kafka: controller/AclControlManager.java, createAcls */
export function createAclsHandler({ authorizer, metadata }: AdminServices): ApiHandler {
  return serveApi({
    api: APIS.CreateAcls,
    request: CREATE_ACLS_REQUEST,
    response: CREATE_ACLS_RESPONSE,
    writes: true,
    *handle({ creations }, { rights }) {
      const isAllowed = rights.may('alter', 'cluster')
      if (!isAllowed || authorizer === undefined) {
        const refusal = isAllowed ? ALTER_REFUSED : CLUSTER_REFUSED
        return { throttleTimeMs: 0, results: creations.map(() => refusal) }
      }
      const entries = creations.map(({ resourcePatternType: patternType, ...entry }) => {
        return { ...entry, patternType, id: randomUuid() }
      })
      const level = metadataLevel(metadata.image.features)
      const faults = entries.map((entry) => {
        const fault = entryFault(entry)
        return fault === undefined
          ? hostRefusal(entry.host, level)
          : apiError('INVALID_REQUEST', fault)
      })
      const valid = entries.filter((_, i) => faults[i] === undefined)
      const written = yield* changeAcls(metadata, authorizer, () => {
        // An ACL that is repeated or exists already is not written again, and counts as created.
        const wanted = new Map(valid.map((entry) => [contentOf(entry), entry]))
        for (const entry of authorizer.entries) wanted.delete(contentOf(entry))
        return Array.from(wanted.values(), (entry) => ({ kind: 'add-acl', entry }))
      })
      const results = faults.map((fault) => fault ?? written)
      return { throttleTimeMs: 0, results }
    },
  })
}

/** Kafka: controller/AclControlManager.java, deleteAcls */
export function deleteAclsHandler({ authorizer, metadata }: AdminServices): ApiHandler {
  return serveApi({
    api: APIS.DeleteAcls,
    request: DELETE_ACLS_REQUEST,
    response: DELETE_ACLS_RESPONSE,
    writes: true,
    *handle({ filters }, { rights }) {
      const isAllowed = rights.may('alter', 'cluster')
      let outcome = isAllowed ? ALTER_REFUSED : CLUSTER_REFUSED
      let matched: readonly (readonly AccessControlEntryRecord[])[] = []
      if (isAllowed && authorizer !== undefined) {
        const entries = [...authorizer.entries]
        matched = yield* mapStepByStep(filters, (filter) =>
          entries.filter((each) => matches(each, filter)),
        )
        const ids = new Set(matched.flat().map(({ id }) => id))
        // Only the ACLs that still exist are removed. Another request may have removed some
        // meanwhile, and Kafka does not start on a log that removes an ACL twice.
        outcome = yield* changeAcls(metadata, authorizer, () =>
          [...authorizer.entries].flatMap(({ id }) =>
            ids.has(id) ? [{ kind: 'remove-acl', id }] : [],
          ),
        )
      }
      const filterResults = filters.map((_, i) => ({
        ...outcome,
        matchingAcls: (matched[i] ?? []).map((entry) => ({ ...entry, ...outcome })),
      }))
      return { throttleTimeMs: 0, filterResults }
    },
  })
}

/** Writes changes to the metadata, and puts them into effect once they are durable. */
function* changeAcls(
  metadata: MetadataStore,
  { acls }: Authorizer,
  decide: () => readonly Extract<MetadataChange, { kind: 'add-acl' | 'remove-acl' }>[],
): Steps<ApiError> {
  let changes: ReturnType<typeof decide> = []
  const written = yield* attemptedInSteps(metadata.change(() => (changes = decide())))
  for (const change of isApiFailure(written) ? [] : changes) {
    if (change.kind === 'add-acl') acls.add(change.entry)
    else acls.delete(change.id)
  }
  return written
}

/** Returns a key that is equal for two ACLs that differ only in their ids. */
function contentOf(entry: AccessControlEntryRecord): string {
  const { resourceType, resourceName, patternType, principal, host, operation, permissionType } =
    entry
  return textKey(
    JSON.stringify([
      resourceType,
      resourceName,
      patternType,
      principal,
      host,
      operation,
      permissionType,
    ]),
  )
}

/**
 * Returns the reason why a new ACL is invalid, or undefined if it is valid.
 *
 * Kafka: core/server/AclApis.scala and controller/AclControlManager.java, validateNewAcl
 */
function entryFault(entry: AccessControlEntryRecord): string | undefined {
  const { resourceType, resourceName, patternType, principal, operation, permissionType } = entry
  if (resourceType <= ANY || resourceType > LAST_RESOURCE_TYPE)
    return `Invalid resourceType ${resourceType}`
  if (patternType !== PATTERNS.literal && patternType !== PATTERNS.prefixed)
    return `Invalid patternType ${patternType}`
  if (!Object.values<number>(OPERATIONS).includes(operation))
    return `Invalid operation ${operation}`
  if (permissionType !== DENY && permissionType !== ALLOW)
    return `Invalid permissionType ${permissionType}`
  if (resourceName === '') return 'Invalid empty resource name'
  if (resourceType === RESOURCES.cluster && resourceName !== CLUSTER_NAME) {
    return `The only valid name for the CLUSTER resource is ${CLUSTER_NAME}`
  }
  return principal.includes(':')
    ? undefined
    : `The principal ${principal} has no type, as in User:${principal}`
}

/**
 * Returns the error for an invalid host of a new ACL, or undefined if it is valid.
 *
 * Kafka: controller/AclControlManager.java, validateHostPattern
 * @param level the feature level of `metadata.version`
 */
function hostRefusal(host: string, level: number): ApiError | undefined {
  if (host === '' && level >= RECORD_LEVELS.aclHosts)
    return apiError('INVALID_REQUEST', 'Host pattern cannot be null or empty')
  if (!host.includes('/')) return undefined
  if (level < RECORD_LEVELS.aclRanges) {
    return apiError(
      'UNSUPPORTED_VERSION',
      'CIDR-based ACL host patterns require metadata version 4.4-IV1 or higher.',
    )
  }
  if (parseAddressRange(host) !== undefined) return undefined
  return apiError(
    'INVALID_REQUEST',
    `Invalid CIDR notation '${host}': it is not a range such as 10.0.0.0/8 or 2001:db8::/32`,
  )
}
