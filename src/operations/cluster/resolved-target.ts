import type { ClientSettings, GivenSettings } from '../../kafka/client/client-settings.ts'
import { resolveSettings } from '../../kafka/client/resolve-settings.ts'

/** Reads the settings of a cluster for a caller that needs them before it connects. Throws as {@link resolveSettings}. */
export async function resolvedTarget<T extends GivenSettings>(
  target: T,
): Promise<T & { readonly resolved: ClientSettings }> {
  return { ...target, resolved: await resolveSettings(target) }
}
