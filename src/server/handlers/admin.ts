import type { ApiHandler } from '../network/api-handler.ts'
import type { AdminServices } from '../services.ts'
import { createAclsHandler, deleteAclsHandler, describeAclsHandler } from './acls.ts'
import { alterConfigsHandler } from './alter-configs.ts'
import { alterClientQuotasHandler } from './client-quotas.ts'
import { createPartitionsHandler } from './create-partitions.ts'
import { createTopicsHandler } from './create-topics.ts'
import { deleteTopicsHandler } from './delete-topics.ts'
import { describeQuorumHandler } from './describe-quorum.ts'
import { incrementalAlterConfigsHandler } from './incremental-alter-configs.ts'
import { alterUserScramCredentialsHandler } from './scram-credentials.ts'
import { unregisterBrokerHandler } from './unregister-broker.ts'
import { updateFeaturesHandler } from './update-features.ts'

/** The admin APIs that a single node and the controller of a test cluster serve in the same way. */
export function adminHandlers(services: AdminServices): ApiHandler[] {
  return [
    alterClientQuotasHandler(services),
    alterConfigsHandler(services),
    alterUserScramCredentialsHandler(services),
    createAclsHandler(services),
    createPartitionsHandler(services),
    createTopicsHandler(services),
    deleteAclsHandler(services),
    deleteTopicsHandler(services),
    describeAclsHandler(services),
    describeQuorumHandler(services),
    incrementalAlterConfigsHandler(services),
    unregisterBrokerHandler(services),
    updateFeaturesHandler(services),
  ]
}
