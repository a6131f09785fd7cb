/**
 * The routes of the schema registry, which follow Confluent's REST API. A route returns a value
 * that is sent as JSON, or a string that is sent as it is. In a route's name, a word in capitals
 * matches any segment, and a part in brackets is optional.
 */
import { InvalidInputError } from '../../base/errors.ts'
import { normalizeSchemaMetadata } from '../../kafka/internal-topics/schemas/metadata.ts'
import { guidOf, type StoredSchema } from '../../kafka/internal-topics/schemas/records.ts'
import {
  contextName,
  contextOf,
  withoutContext,
} from '../../kafka/internal-topics/schemas/registered-schemas.ts'
import { SchemaLimitError } from '../../kafka/schema-types/limits.ts'
import { SCHEMA_TYPES } from '../../kafka/schema-types/parse-schema.ts'
import {
  candidateOf,
  findRequested,
  parseRegistered,
  typeOf,
  validateCandidate,
} from './candidate.ts'
import { checkCompatibility } from './compatibility.ts'
import { deleteSubject, deleteVersion } from './deletion.ts'
import { RegistryError, shortened } from './errors.ts'
import {
  versionAmong,
  hasKnownGuid,
  inContextOf,
  LATEST_VERSION,
  notFound,
  referrersOf,
  searchContexts,
  versionOf,
  versionsOf,
  versionWithGuid,
  versionWithId,
} from './lookups.ts'
import { register } from './registration.ts'
import type { RegistryRequest } from './request.ts'
import { deleteSetting, getSetting, putConfig, putMode } from './settings.ts'
import type { RegistryStore } from './store.ts'

type RouteHandler = (store: RegistryStore, request: RegistryRequest) => unknown

/** A `subjectPrefix` that begins with this text matches subjects in every context. */
const ANY_CONTEXT = ':*:'

const READS: Readonly<Record<string, RouteHandler>> = {
  'GET /': () => ({}),
  'GET /associations/resources/ID': () => [],
  'GET /associations/resources/NAMESPACE/NAME': () => [],
  'GET /associations/subjects/SUBJECT': () => [],
  'GET /contexts': ({ state }, request) =>
    request.page(Array.from(state.contexts, contextName).sort()),
  'GET /config[/SUBJECT]': (store, request) =>
    getSetting(store, 'CONFIG', request.subject, request.flag('defaultToGlobal')),
  'GET /mode[/SUBJECT]': (store, request) =>
    getSetting(store, 'MODE', request.subject, request.flag('defaultToGlobal')),

  'GET /schemas': (store, request) => {
    const versions = listed(store, request, '').flatMap((each) =>
      each.slice(request.flag('latestOnly') ? -1 : 0),
    )
    return request.page(versions).map(versionBody)
  },
  'GET /schemas/types': () => SCHEMA_TYPES,
  'GET /schemas/guids/ID': async (store, request) =>
    formatted(store, request, versionWithGuid(store, request.id)),
  'GET /schemas/ids/ID': async (store, request) => {
    const found = versionOfId(store, request)
    const maxId = request.flag('fetchMaxId')
      ? store.state.highestIds.get(contextOf(found.subject))
      : undefined
    return { ...(await formatted(store, request, found)), maxId }
  },
  'GET /schemas/ids/ID/schema': async (store, request) =>
    (await formatted(store, request, versionOfId(store, request))).schema,
  'GET /schemas/ids/ID/subjects': (store, request) =>
    request.page([...new Set(usesOfId(store, request).map(({ subject }) => subject))]),
  'GET /schemas/ids/ID/versions': (store, request) =>
    request.page(usesOfId(store, request).map(({ subject, version }) => ({ subject, version }))),

  'GET /subjects': (store, request) => {
    const subjects = listed(store, request, ANY_CONTEXT).filter(
      (each) => !request.flag('deletedOnly') || each.every(({ deleted }) => deleted),
    )
    return request.page(subjects.flatMap(([first]) => first?.subject ?? []))
  },
  'GET /subjects/SUBJECT/versions': (store, request) => {
    const versions = versionsOf(store, request.subject, withDeleted(request))
    return request.page(
      versions
        .filter(({ deleted }) => deleted || !request.flag('deletedOnly'))
        .map(({ version }) => version),
    )
  },
  'GET /subjects/SUBJECT/versions/VERSION': async (store, request) =>
    formatted(store, request, await versionOfPath(store, request)),
  'GET /subjects/SUBJECT/versions/VERSION/schema': async (store, request) =>
    (await formatted(store, request, await versionOfPath(store, request))).schema,
  'GET /subjects/SUBJECT/versions/VERSION/referencedby': (store, request) => {
    const referrers = referrersOf(
      store,
      versionOf(store, request.subject, request.version, request.version !== LATEST_VERSION),
      false,
    )
    return request.page([...new Set(referrers.map(({ id }) => id))].sort((a, b) => a - b))
  },
  'GET /subjects/SUBJECT/metadata': (store, request) => {
    const [keys, values] = [request.texts('key'), request.texts('value')]
    const found = versionsOf(store, request.subject, withDeleted(request)).findLast((each) => {
      const { properties } = normalizeSchemaMetadata(each.metadata) ?? {}
      return (
        properties && keys.slice(0, values.length).every((key, i) => properties[key] === values[i])
      )
    })
    if (found !== undefined) return formatted(store, request, found)
    throw notFound(store, 'noSchema', `a version of ${request.subject} with this metadata`)
  },
  'POST /subjects/SUBJECT': async (store, request) =>
    formatted(store, request, await versionOfBody(store, request)),

  'POST /compatibility/subjects/SUBJECT/versions': (store, request) =>
    compatibility(store, request, store.state.versionsOf(request.subject)),
  'POST /compatibility/subjects/SUBJECT/versions/VERSION': (store, request) => {
    const { subject, version } = request
    const versions = store.state.versionsOf(subject)
    return compatibility(
      store,
      request,
      version === LATEST_VERSION
        ? versions.slice(-1)
        : [versionAmong(store, versions, subject, version)],
    )
  },
}

const WRITES: Readonly<Record<string, RouteHandler>> = {
  'POST /subjects/SUBJECT/versions': async (store, request) => {
    const version = await register(store, request.subject, request.body, request.flag('normalize'))
    return { ...(await formatted(store, request, version)), subject: undefined }
  },
  'DELETE /subjects/SUBJECT': (store, request) =>
    store.write(() => deleteSubject(store, request.subject, request.flag('permanent'))),
  'DELETE /subjects/SUBJECT/versions/VERSION': (store, request) =>
    store.write(() =>
      deleteVersion(store, request.subject, request.version, request.flag('permanent')),
    ),
  'PUT /config[/SUBJECT]': (store, { subject, body }) =>
    store.write(() => putConfig(store, subject, body)),
  'DELETE /config[/SUBJECT]': (store, { subject }) =>
    store.write(() => deleteSetting(store, 'CONFIG', subject)),
  'PUT /mode[/SUBJECT]': (store, request) =>
    store.write(() => putMode(store, request.subject, request.body, request.flag('force'))),
  'DELETE /mode[/SUBJECT]': (store, request) =>
    store.write(() => deleteSetting(store, 'MODE', request.subject, request.flag('recursive'))),
}

const ROUTES = Object.entries({ ...READS, ...WRITES }).flatMap(([name, run]) =>
  [...new Set([name.replace(/\[.*/, ''), name.replace(/[[\]]/g, '')])].map((form) => {
    const [method, ...pattern] = form.split(/[ /]/).filter(Boolean)
    return { method, pattern, run, operation: name in WRITES ? 'write' : 'read' } as const
  }),
)

/**
 * Returns the route of a request, and the operation on `_schemas` for which its user must be
 * authorized.
 */
export function routeOf(
  method: string,
  request: RegistryRequest,
): { readonly run: RouteHandler; readonly operation: 'read' | 'write' } {
  const fitting = ROUTES.filter(({ pattern }) => request.matches(pattern))
  const route = fitting.find((each) => each.method === (method === 'HEAD' ? 'GET' : method))
  if (route !== undefined) return route
  if (fitting.length === 0) throw new RegistryError('noRoute', 'HTTP 404 Not Found')
  throw new RegistryError(
    'noMethod',
    `this path takes ${fitting.map((each) => each.method).join(', ')}, and not ${method}`,
  )
}

function withDeleted(request: RegistryRequest): boolean {
  return request.flag('deleted') || request.flag('deletedOnly')
}

function versionOfPath(store: RegistryStore, request: RegistryRequest): Promise<StoredSchema> {
  return searchContexts(store, request.subject, (subject) =>
    versionOf(store, subject, request.version, withDeleted(request)),
  )
}

function versionOfBody(store: RegistryStore, request: RegistryRequest): Promise<StoredSchema> {
  return searchContexts(store, request.subject, async (subject) => {
    const versions = versionsOf(store, subject, withDeleted(request))
    const candidate = await candidateOf(store, subject, request.body, request.flag('normalize'))
    const found = await findRequested(store, candidate, versions)
    if (found !== undefined) return found
    throw notFound(store, 'noSchema', `a version of ${subject} with this schema`)
  })
}

function versionOfId(store: RegistryStore, request: RegistryRequest): StoredSchema {
  return versionWithId(store, request.id, request.subjectIn('subject') ?? '')
}

function usesOfId(store: RegistryStore, request: RegistryRequest): StoredSchema[] {
  const { id, subject } = versionOfId(store, request)
  return inContextOf(store, subject, store.state.withId(id)).filter(
    ({ deleted }) => !deleted || withDeleted(request),
  )
}

/** Returns the versions of each subject that the query's `subjectPrefix` selects. */
function listed(
  { state }: RegistryStore,
  request: RegistryRequest,
  defaultPrefix: string,
): StoredSchema[][] {
  const prefix = request.subjectIn('subjectPrefix') ?? defaultPrefix
  const start = withoutContext(prefix).replace(/^:\*:/, '')
  return state.subjects
    .filter((each) => prefix.startsWith(ANY_CONTEXT) || contextOf(each) === contextOf(prefix))
    .filter((each) => withoutContext(each).startsWith(start))
    .map((each) => state.versionsOf(each, withDeleted(request)))
}

function versionBody(stored: StoredSchema): StoredSchema & { readonly guid: string | undefined } {
  const { subject, version, id, references, metadata, ruleSet, schema, deleted } = stored
  return {
    subject,
    version,
    id,
    guid: hasKnownGuid(stored) ? guidOf(stored) : undefined,
    schemaType: typeOf(stored),
    references: references?.length ? references : undefined,
    metadata: metadata ?? undefined,
    ruleSet: ruleSet ?? undefined,
    schema,
    deleted: deleted || undefined,
  }
}

/**
 * Returns the response body for a version, with its schema in the form that the query's `format`
 * asks for.
 */
async function formatted(
  store: RegistryStore,
  request: RegistryRequest,
  stored: StoredSchema,
): Promise<StoredSchema> {
  const format = ({ AVRO: 'resolved', PROTOBUF: 'serialized' } as const)[typeOf(stored)]
  if (format === undefined || format !== request.text('format')?.toLowerCase())
    return versionBody(stored)
  const parsed = await parseRegistered(store, stored)
  return { ...versionBody(stored), schema: (await parsed[format]?.()) ?? stored.schema }
}

async function compatibility(
  store: RegistryStore,
  request: RegistryRequest,
  versions: readonly StoredSchema[],
): Promise<object> {
  const isVerbose = request.flag('verbose')
  try {
    const candidate = await candidateOf(
      store,
      request.subject,
      request.body,
      request.flag('normalize'),
    )
    await validateCandidate(store, candidate)
    const { messages } = await checkCompatibility(store, candidate, versions)
    return { is_compatible: messages.length === 0, messages: isVerbose ? messages : undefined }
  } catch (error) {
    // As in Confluent's registry, the messages also explain an invalid schema.
    if (!isVerbose || !(error instanceof InvalidInputError) || error instanceof SchemaLimitError)
      throw error
    return {
      is_compatible: false,
      messages: [shortened(`the schema is invalid: ${error.message}`)],
    }
  }
}
