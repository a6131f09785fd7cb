/** The handlers of AlterUserScramCredentials and DescribeUserScramCredentials. */
import { lastingCopy } from '../../base/bytes/lasting-copy.ts'
import { hashMapOrder, javaStringHash } from '../../base/collections/java-order.ts'
import { ERROR_CODES } from '../../base/error-codes.ts'
import { textKey } from '../../base/collections/safe-key.ts'
import { APIS } from '../../kafka/protocol/api-keys.ts'
import {
  ALTER_USER_SCRAM_CREDENTIALS_REQUEST,
  type ScramCredentialDeletion,
  type ScramCredentialUpsertion,
} from '../../kafka/protocol/messages/alter-user-scram-credentials-request.ts'
import {
  ALTER_USER_SCRAM_CREDENTIALS_RESPONSE,
  type AlterUserScramCredentialsResponse,
  type AlterUserScramCredentialsResult,
} from '../../kafka/protocol/messages/alter-user-scram-credentials-response.ts'
import {
  type DescribeUserScramCredentialsRequest,
  DESCRIBE_USER_SCRAM_CREDENTIALS_REQUEST,
} from '../../kafka/protocol/messages/describe-user-scram-credentials-request.ts'
import {
  type DescribeUserScramCredentialsResponse,
  DESCRIBE_USER_SCRAM_CREDENTIALS_RESPONSE,
} from '../../kafka/protocol/messages/describe-user-scram-credentials-response.ts'
import type {
  MetadataChange,
  MetadataImage,
  MetadataStore,
} from '../../kafka/internal-topics/metadata/image.ts'
import {
  METADATA_VERSION_FEATURE,
  RECORD_LEVELS,
} from '../../kafka/internal-topics/metadata/releases.ts'
import { MAX_NAME_LENGTH } from '../long-names.ts'
import { serveApi, type ApiHandler } from '../network/api-handler.ts'
import {
  apiError,
  attemptedInSteps,
  CLUSTER_REFUSED,
  isApiFailure,
  NO_ERROR,
  type ApiError,
} from '../replicas/api-error.ts'
import {
  MIN_SCRAM_ITERATIONS,
  SCRAM_TYPES,
  verifierOfSalted,
  type ScramMechanism,
} from '../security/scram.ts'
import { mapInSteps, type Steps } from '../../base/concurrency/steps.ts'
import type { RequestContext } from '../network/request-context.ts'
import type { AdminServices } from '../services.ts'

/** Kafka: ScramControlManager.MAX_ITERATIONS */
const MAX_ITERATIONS = 16_384

/** The maximum number of users whose changes are written in one batch of the metadata log. */
const WRITTEN_AT_ONCE = 500

const MECHANISMS: ReadonlyMap<number, ScramMechanism> = new Map(
  (Object.entries(SCRAM_TYPES) as [ScramMechanism, number][]).map(([name, type]) => [type, name]),
)

/** The decision for one user: the change to write, which has a `kind`, or the error. */
type Outcome = MetadataChange | ApiError

/**
 * Creates, changes and removes SCRAM credentials. They are stored in the metadata log, and can be
 * used to log in at once.
 *
 * Kafka: controller/ScramControlManager.java
 */
export function alterUserScramCredentialsHandler({ metadata }: AdminServices): ApiHandler {
  return serveApi({
    api: APIS.AlterUserScramCredentials,
    request: ALTER_USER_SCRAM_CREDENTIALS_REQUEST,
    response: ALTER_USER_SCRAM_CREDENTIALS_RESPONSE,
    writes: true,
    handle: ({ deletions, upsertions }, { rights }) => {
      const users = [...deletions, ...upsertions]
      if (rights.may('alter', 'cluster')) return alterCredentials(metadata, users)
      const names = [...new Set(users.map(({ name }) => name))]
      return { throttleTimeMs: 0, results: names.map((user) => ({ user, ...CLUSTER_REFUSED })) }
    },
  })
}

/**
 * Validates the entries of all users, and then writes the changes in batches. It pauses after each
 * user and each write.
 */
function* alterCredentials(
  metadata: MetadataStore,
  users: readonly (ScramCredentialDeletion | ScramCredentialUpsertion)[],
): Steps<AlterUserScramCredentialsResponse> {
  const outcomes = new Map<string, Outcome>()
  for (const requestedChange of users) {
    // The metadata image is not kept in a variable, because each of many waiting requests might
    // then keep a different image in memory.
    const decision = (): Outcome =>
      'salt' in requestedChange
        ? decideUpsertion(requestedChange, metadata.image)
        : decideDeletion(requestedChange, metadata.image)
    outcomes.set(
      requestedChange.name,
      outcomes.has(requestedChange.name) ? DUPLICATE_USER : decision(),
    )
    yield
  }
  const answers = inKafkaOrder(outcomes)
  const results: AlterUserScramCredentialsResult[] = []
  for (let from = 0; from < answers.length; from += WRITTEN_AT_ONCE) {
    let userChunk = answers.slice(from, from + WRITTEN_AT_ONCE)
    const decide = (): MetadataChange[] => {
      userChunk = userChunk.map(([user, outcome]) => [
        user,
        recheckDeletion(outcome, metadata.image),
      ])
      return userChunk.flatMap(([, outcome]) => ('kind' in outcome ? [outcome] : []))
    }
    const written = yield* attemptedInSteps(metadata.change(decide))
    for (const [user, outcome] of userChunk) {
      results.push({ user, ...('kind' in outcome ? written : outcome) })
    }
    yield
  }
  return { throttleTimeMs: 0, results }
}

/**
 * Checks a deletion again just before it is written. Another request may have deleted the
 * credential meanwhile, and Kafka does not start on a log that removes a credential twice.
 */
function recheckDeletion(outcome: Outcome, image: MetadataImage): Outcome {
  if (!('kind' in outcome) || outcome.kind !== 'set-scram-credential') return outcome
  const { user: name, mechanism, credential } = outcome
  return credential === undefined ? decideDeletion({ name, mechanism }, image) : outcome
}

/**
 * Orders the results as Kafka does: deletions, then upsertions, then errors, each in the iteration
 * order of a Java HashMap.
 */
function inKafkaOrder(outcomes: ReadonlyMap<string, Outcome>): [user: string, outcome: Outcome][] {
  const tables: [string, Outcome][][] = [[], [], []]
  for (const entry of outcomes) tables[rankOf(entry[1])]?.push(entry)
  return tables.flatMap((entries) => hashMapOrder(entries, ([user]) => javaStringHash(user)))
}

/**
 * Returns the rank of an outcome in the response: 0 for a deletion, 1 for an upsertion, and 2 for
 * an error.
 */
function rankOf(outcome: Outcome): 0 | 1 | 2 {
  if (!('kind' in outcome)) return 2
  return outcome.kind === 'set-scram-credential' && outcome.credential === undefined ? 0 : 1
}

const DUPLICATE_USER = apiError(
  'DUPLICATE_RESOURCE',
  'A user credential cannot be altered twice in the same request',
)

function checkUserAndMechanism(
  user: string,
  mechanism: number,
  { features }: MetadataImage,
): ApiError {
  if ((features.get(METADATA_VERSION_FEATURE) ?? 0) < RECORD_LEVELS.scram) {
    return apiError('UNSUPPORTED_VERSION', 'The current metadata.version does not support SCRAM')
  }
  if (user === '') return apiError('UNACCEPTABLE_CREDENTIAL', 'Username must not be empty')
  return MECHANISMS.has(mechanism)
    ? NO_ERROR
    : apiError('UNSUPPORTED_SASL_MECHANISM', 'Unknown SCRAM mechanism')
}

function decideDeletion(
  { name: user, mechanism }: ScramCredentialDeletion,
  image: MetadataImage,
): Outcome {
  const refusal = checkUserAndMechanism(user, mechanism, image)
  if (isApiFailure(refusal)) return refusal
  return image.scramCredentials.get(user)?.has(mechanism) === true
    ? { kind: 'set-scram-credential', user, mechanism, credential: undefined }
    : apiError('RESOURCE_NOT_FOUND', 'Attempt to delete a user credential that does not exist')
}

function decideUpsertion(
  { name: user, mechanism, iterations, salt, saltedPassword }: ScramCredentialUpsertion,
  image: MetadataImage,
): Outcome {
  const refusal = checkUserAndMechanism(user, mechanism, image)
  const name = MECHANISMS.get(mechanism)
  if (isApiFailure(refusal) || name === undefined) return refusal
  if (iterations < MIN_SCRAM_ITERATIONS) {
    return apiError('UNACCEPTABLE_CREDENTIAL', 'Too few iterations')
  }
  if (iterations > MAX_ITERATIONS) {
    return apiError('UNACCEPTABLE_CREDENTIAL', 'Too many iterations')
  }
  if (Math.max(salt.length, saltedPassword.length) > MAX_NAME_LENGTH) {
    const message = `a salt and a salted password have ${MAX_NAME_LENGTH} bytes at most`
    return apiError('POLICY_VIOLATION', message)
  }
  // The salt is copied, because it is a view of the request.
  const credential = verifierOfSalted(name, saltedPassword, { iterations, salt: lastingCopy(salt) })
  return { kind: 'set-scram-credential', user, mechanism, credential }
}

/** Kafka: image/ScramImage.java */
export function describeUserScramCredentialsHandler({ metadata }: AdminServices): ApiHandler {
  return serveApi({
    api: APIS.DescribeUserScramCredentials,
    request: DESCRIBE_USER_SCRAM_CREDENTIALS_REQUEST,
    response: DESCRIBE_USER_SCRAM_CREDENTIALS_RESPONSE,
    cost: { listsAll: ({ users }) => users === null || users.length === 0 },
    handle: answer,
  })

  function* answer(
    { users }: DescribeUserScramCredentialsRequest,
    { rights }: RequestContext,
  ): Steps<DescribeUserScramCredentialsResponse> {
    if (!rights.may('describe', 'cluster')) {
      const results = (users ?? []).map(() => {
        return { user: '', ...CLUSTER_REFUSED, credentialInfos: [] }
      })
      return { throttleTimeMs: 0, ...CLUSTER_REFUSED, results }
    }
    const { scramCredentials } = metadata.image
    const isAll = users === null || users.length === 0
    const asked = new Map<string, AskedUser>()
    for (const user of isAll ? scramCredentials.keys() : users.map(({ name }) => name)) {
      const key = textKey(user)
      const credentials = scramCredentials.get(user)
      asked.set(key, { user, credentials, hash: javaStringHash(user), isRepeated: asked.has(key) })
      // Pause after each user. A cluster may have very long user names, and a map lookup compares
      // all of those that have the same length.
      yield
    }
    const ordered = hashMapOrder([...asked.values()], ({ hash }) => hash)
    return {
      throttleTimeMs: 0,
      errorCode: ERROR_CODES.NONE,
      // Kafka sends an empty message here, not null.
      errorMessage: '',
      results: yield* mapInSteps(ordered, ({ user, credentials, isRepeated }) => {
        if (isRepeated) {
          const message = `Cannot describe SCRAM credentials for the same user twice in a single request: ${user}`
          return { user, ...apiError('DUPLICATE_RESOURCE', message), credentialInfos: [] }
        }
        if (credentials === undefined) {
          const message = `Attempt to describe a user credential that does not exist: ${user}`
          return { user, ...apiError('RESOURCE_NOT_FOUND', message), credentialInfos: [] }
        }
        const infos = Array.from(credentials, ([mechanism, { iterations }]) => ({
          mechanism,
          iterations,
        }))
        return {
          user,
          errorCode: ERROR_CODES.NONE,
          // Kafka sends an empty message here, not null.
          errorMessage: '',
          credentialInfos: infos.sort((a, b) => a.mechanism - b.mechanism),
        }
      }),
    }
  }
}

interface AskedUser {
  readonly user: string
  /** The user's credentials by mechanism, or undefined if the user has none. */
  readonly credentials: ReadonlyMap<number, { readonly iterations: number }> | undefined
  readonly hash: number
  readonly isRepeated: boolean
}
