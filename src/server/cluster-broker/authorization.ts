import { ERROR_CODES } from '../../base/error-codes.ts'
import { InvalidArgumentError } from '../../base/errors.ts'
import type { AccessControlList } from '../../kafka/internal-topics/metadata/access-control-list.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { type Authorizer, configuredAuthorizer } from '../security/authorizer.ts'
import type { ControllerChannel } from './controller-channel.ts'
import { DESCRIBE_ACLS } from './exchanges.ts'
import type { ClusterImage } from './observed-metadata.ts'

const TIMEOUT_MS = 5000
/** The code of Kafka's wildcard in each enum of an ACL filter. */
const ANY = 1

/**
 * Returns the authorizer of a broker in a cluster, or undefined if the cluster uses no ACLs. If the
 * controllers have an authorizer, the broker gets one whatever its own config says. Otherwise
 * clients could bypass the cluster's ACLs through it.
 * @throws InvalidConfigError, BrokerUnreachableError
 */
export async function authorizerOf(
  config: BrokerConfig,
  now: () => ClusterImage,
  channel: ControllerChannel,
): Promise<Authorizer | undefined> {
  const list = (): AccessControlList => now().accessControl
  return (
    configuredAuthorizer(config, list) ??
    // The broker's own config has no authorizer. The third argument forces one if the cluster has
    // ACLs or its controllers have an authorizer.
    configuredAuthorizer(config, list, list().size > 0 || (await haveAuthorizer(channel)))
  )
}

/**
 * Asks whether the controllers have an authorizer. Any response to DescribeAcls but
 * SECURITY_DISABLED shows one, even a response that denies the request.
 */
async function haveAuthorizer(channel: ControllerChannel): Promise<boolean> {
  const everything = {
    resourceTypeFilter: ANY,
    resourceNameFilter: null,
    patternTypeFilter: ANY,
    principalFilter: null,
    hostFilter: null,
    operation: ANY,
    permissionType: ANY,
  }
  const { errorCode } = await channel.send(DESCRIBE_ACLS, everything, {
    isFromInactiveController: () => false,
    giveUpMs: TIMEOUT_MS,
  })
  return errorCode !== ERROR_CODES.SECURITY_DISABLED
}

/** @throws InvalidArgumentError if ACLs have appeared in a cluster that had none when the broker started */
export function refuseNewAcls({ accessControl }: ClusterImage): void {
  if (accessControl.size === 0) return
  throw new InvalidArgumentError('the cluster now has ACLs', {
    hint: 'restart the broker so that it enforces them',
  })
}
