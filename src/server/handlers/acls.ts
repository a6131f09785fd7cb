import { textKey } from '../../collections/safe-key.ts'
import { APIS } from '../../protocol/api-keys.ts'
import { CREATE_ACLS_REQUEST } from '../../protocol/messages/create-acls-request.ts'
import { CREATE_ACLS_RESPONSE } from '../../protocol/messages/create-acls-response.ts'
import { DELETE_ACLS_REQUEST } from '../../protocol/messages/delete-acls-request.ts'
import { DELETE_ACLS_RESPONSE } from '../../protocol/messages/delete-acls-response.ts'
import {
  DESCRIBE_ACLS_REQUEST,
  type DescribeAclsRequest,
} from '../../protocol/messages/describe-acls-request.ts'
import {
  type AclDescription,
  DESCRIBE_ACLS_RESPONSE,
  type DescribeAclsResource,
  type DescribeAclsResponse,
} from '../../protocol/messages/describe-acls-response.ts'
import { ERROR_CODES } from '../../error-codes.ts'
import type { AccessControlEntryRecord } from '../../protocol/messages/access-control-entry-record.ts'
import { apiError, CLUSTER_REFUSED } from '../replicas/api-error.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import { PATTERNS, WILDCARD } from '../../internal-topics/metadata/access-control-list.ts'
import { eachInSteps, type Steps } from '../../concurrency/steps.ts'
import type { BrokerServices } from '../services.ts'

/** In a filter: whatever the type, the operation or the permission is. */
const ANY = 1

/** What a broker without an authorizer answers. Kafka: core/server/AclApis.scala */
const DESCRIBE_REFUSED = apiError('SECURITY_DISABLED', 'No Authorizer is configured on the broker')
const ALTER_REFUSED = apiError('SECURITY_DISABLED', 'No Authorizer is configured.')

export function describeAclsHandler({ authorizer }: BrokerServices): ApiHandler {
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
      return described([...authorizer.entries], filter)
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

function* described(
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
    errorMessage: '', // not null, as in Kafka
    resources: [...resources.values()],
  }
}

export function createAclsHandler(): ApiHandler {
  return serveApi({
    api: APIS.CreateAcls,
    request: CREATE_ACLS_REQUEST,
    response: CREATE_ACLS_RESPONSE,
    writes: true,
    handle: ({ creations }) => ({
      throttleTimeMs: 0,
      results: creations.map(() => ALTER_REFUSED),
    }),
  })
}

export function deleteAclsHandler(): ApiHandler {
  return serveApi({
    api: APIS.DeleteAcls,
    request: DELETE_ACLS_REQUEST,
    response: DELETE_ACLS_RESPONSE,
    writes: true,
    handle: ({ filters }) => ({
      throttleTimeMs: 0,
      filterResults: filters.map(() => ({ ...ALTER_REFUSED, matchingAcls: [] })),
    }),
  })
}
