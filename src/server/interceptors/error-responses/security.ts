/**
 * Builds the responses with which a test's interceptor fails a request with a chosen error.
 * server/interceptors/error-responses/index.ts collects those of all APIs.
 */
import { ALTER_USER_SCRAM_CREDENTIALS_REQUEST } from '../../../kafka/protocol/messages/alter-user-scram-credentials-request.ts'
import { ALTER_USER_SCRAM_CREDENTIALS_RESPONSE } from '../../../kafka/protocol/messages/alter-user-scram-credentials-response.ts'
import { CREATE_ACLS_REQUEST } from '../../../kafka/protocol/messages/create-acls-request.ts'
import { CREATE_ACLS_RESPONSE } from '../../../kafka/protocol/messages/create-acls-response.ts'
import { DELETE_ACLS_REQUEST } from '../../../kafka/protocol/messages/delete-acls-request.ts'
import { DELETE_ACLS_RESPONSE } from '../../../kafka/protocol/messages/delete-acls-response.ts'
import { DESCRIBE_ACLS_REQUEST } from '../../../kafka/protocol/messages/describe-acls-request.ts'
import { DESCRIBE_ACLS_RESPONSE } from '../../../kafka/protocol/messages/describe-acls-response.ts'
import { DESCRIBE_USER_SCRAM_CREDENTIALS_REQUEST } from '../../../kafka/protocol/messages/describe-user-scram-credentials-request.ts'
import { DESCRIBE_USER_SCRAM_CREDENTIALS_RESPONSE } from '../../../kafka/protocol/messages/describe-user-scram-credentials-response.ts'
import { SASL_AUTHENTICATE_REQUEST } from '../../../kafka/protocol/messages/sasl-authenticate-request.ts'
import { SASL_AUTHENTICATE_RESPONSE } from '../../../kafka/protocol/messages/sasl-authenticate-response.ts'
import { NO_BYTES } from '../../../kafka/protocol/reader.ts'
import { failing } from './failure.ts'

/** The error responses of the APIs of authentication, users and ACLs. */
export const SECURITY_ERRORS = {
  SaslAuthenticate: failing(
    SASL_AUTHENTICATE_REQUEST,
    SASL_AUTHENTICATE_RESPONSE,
    (_, { errorCode }) => ({ errorCode, errorMessage: null, authBytes: NO_BYTES }),
    { thenClose: true },
  ),
  DescribeUserScramCredentials: failing(
    DESCRIBE_USER_SCRAM_CREDENTIALS_REQUEST,
    DESCRIBE_USER_SCRAM_CREDENTIALS_RESPONSE,
    ({ users }, { errorCode, is }) => {
      const results = (users ?? []).map(({ name }) => ({
        user: name,
        errorCode,
        errorMessage: null,
        credentialInfos: [],
      }))
      const isOfUser = results.length > 0 && is('DUPLICATE_RESOURCE', 'RESOURCE_NOT_FOUND')
      return { throttleTimeMs: 0, errorCode: isOfUser ? 0 : errorCode, errorMessage: null, results }
    },
  ),
  AlterUserScramCredentials: failing(
    ALTER_USER_SCRAM_CREDENTIALS_REQUEST,
    ALTER_USER_SCRAM_CREDENTIALS_RESPONSE,
    ({ deletions, upsertions }, { errorCode }) => {
      const users = new Set([...deletions, ...upsertions].map(({ name }) => name))
      return {
        throttleTimeMs: 0,
        results: [...users].sort().map((user) => ({ user, errorCode, errorMessage: null })),
      }
    },
  ),
  DescribeAcls: failing(DESCRIBE_ACLS_REQUEST, DESCRIBE_ACLS_RESPONSE, (_, { errorCode }) => ({
    throttleTimeMs: 0,
    errorCode,
    errorMessage: null,
    resources: [],
  })),
  CreateAcls: failing(
    CREATE_ACLS_REQUEST,
    CREATE_ACLS_RESPONSE,
    ({ creations }, { errorCode }) => ({
      throttleTimeMs: 0,
      results: creations.map(() => ({ errorCode, errorMessage: null })),
    }),
  ),
  DeleteAcls: failing(DELETE_ACLS_REQUEST, DELETE_ACLS_RESPONSE, ({ filters }, { errorCode }) => ({
    throttleTimeMs: 0,
    filterResults: filters.map(() => ({ errorCode, errorMessage: null, matchingAcls: [] })),
  })),
}
