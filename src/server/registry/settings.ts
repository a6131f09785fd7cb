/**
 * Reads and changes the settings of the schema registry, which are configs (such as the
 * compatibility level) and modes (such as READONLY). The empty subject stands for the global
 * settings, and a context's prefix for those of that context.
 */
import type { Setting, SettingType } from '../../kafka/internal-topics/schemas/records.ts'
import { isRecord } from '../../kafka/schema-types/is-record.ts'
import { contextOf } from '../../kafka/internal-topics/schemas/registered-schemas.ts'
import { RegistryError } from './errors.ts'
import { COMPATIBILITY_LEVELS } from './options.ts'
import type { WriteDecision, RegistryStore } from './store.ts'

/**
 * The context whose settings apply to all contexts. As in Confluent's registry, the "global"
 * settings are only those of the default context.
 */
const ALL_CONTEXTS = ':.__GLOBAL:'
const MODES = ['READWRITE', 'READONLY', 'READONLY_OVERRIDE', 'IMPORT']
const UNSUPPORTED_CONFIGS = [
  'alias',
  'compatibilityGroup',
  'compatibilityPolicy',
  'defaultMetadata',
  'defaultRuleSet',
  'overrideMetadata',
  'overrideRuleSet',
  'validateFields',
]

/** The config or mode that applies to a subject. */
export function settingOf(
  { state, setup }: RegistryStore,
  type: SettingType,
  subject: string,
): Setting {
  if (type === 'MODE' && setup.readOnly) return { mode: 'READONLY' }
  const layers = [ALL_CONTEXTS, contextOf(subject), subject].map((each) =>
    state.settings[type].get(each),
  )
  const first: Setting =
    type === 'MODE' ? { mode: 'READWRITE' } : { compatibilityLevel: setup.compatibility }
  // The narrower setting wins, unless a wider one has the mode READONLY_OVERRIDE.
  return layers.reduce<Setting>(
    (outer, own) => (outer['mode'] === 'READONLY_OVERRIDE' ? outer : { ...outer, ...own }),
    first,
  )
}

export function getSetting(
  store: RegistryStore,
  type: SettingType,
  subject: string,
  defaultsToGlobal: boolean,
): Setting {
  if (defaultsToGlobal || hasSetting(store, type, subject)) return settingOf(store, type, subject)
  throw new RegistryError(
    type === 'MODE' ? 'noMode' : 'noConfig',
    `Subject '${subject}' does not have subject-level ${type === 'MODE' ? 'mode' : 'compatibility'} configured`,
  )
}

/**
 * Returns the subject's mode.
 * @throws RegistryError if that mode forbids changes
 */
export function writableMode(store: RegistryStore, subject: string): 'IMPORT' | 'READWRITE' {
  const { mode } = settingOf(store, 'MODE', subject)
  if (mode === 'READWRITE' || mode === 'IMPORT') return mode
  throw new RegistryError(
    'notPermitted',
    `the mode of ${subject || 'the registry'} is ${String(mode)}`,
    `${subject ? `Subject ${subject}` : 'The registry'} is in read-only mode`,
  )
}

export function putConfig(store: RegistryStore, subject: string, body: Setting): WriteDecision {
  const { compatibility: given, normalize, validateNewSchemas: validates } = body
  const compatibility =
    given === undefined ? given : choice(given, COMPATIBILITY_LEVELS, 'invalidLevel')
  if (normalize !== undefined && typeof normalize !== 'boolean')
    throw new RegistryError('badRequest', 'normalize must be true or false')
  refuseUnsupported(body, UNSUPPORTED_CONFIGS)
  writableMode(store, subject)
  const validateNewSchemas = [true, false].find(
    (each) => validates === each || validates === String(each),
  )
  const old = store.state.settings.CONFIG.get(subject)
  const setting = {
    ...old,
    compatibilityLevel: compatibility ?? old?.['compatibilityLevel'],
    normalize: normalize ?? old?.['normalize'],
    validateNewSchemas: validateNewSchemas ?? old?.['validateNewSchemas'],
  }
  return {
    result: { compatibility, normalize, validateNewSchemas },
    changes: [{ type: 'CONFIG', subject, setting }],
  }
}

export function putMode(
  store: RegistryStore,
  subject: string,
  body: Setting,
  isForced: boolean,
): WriteDecision {
  const mode = choice(body['mode'], MODES, 'invalidMode')
  if (mode === 'IMPORT' && !isForced && settingOf(store, 'MODE', subject)['mode'] !== mode) {
    const isCovered = (each: string): boolean =>
      [each, contextOf(each), ALL_CONTEXTS].includes(subject)
    const used = store.state.subjects.find(
      (each) => isCovered(each) && store.state.versionsOf(each).length > 0,
    )
    if (used !== undefined)
      throw new RegistryError(
        'notPermitted',
        `IMPORT needs force=true, because ${used} has versions`,
        'Cannot import since found existing subjects',
      )
  }
  return { result: { mode }, changes: [{ type: 'MODE', subject, setting: { mode } }] }
}

/**
 * Deletes a config or a mode.
 * @param isRecursive whether the settings of a context's subjects are deleted with its own
 */
export function deleteSetting(
  store: RegistryStore,
  type: SettingType,
  subject: string,
  isRecursive = false,
): WriteDecision {
  if (!isRecursive && !hasSetting(store, type, subject))
    throw new RegistryError('noSubject', `Subject '${subject}' not found.`)
  if (type === 'CONFIG') writableMode(store, subject)
  const inner = isRecursive
    ? [...store.state.settings[type].keys()].filter(
        (each) => each !== subject && contextOf(each) === subject,
      )
    : []
  return {
    result: settingOf(store, type, subject),
    changes: [subject, ...inner].map((each) => ({ type, subject: each, setting: undefined })),
  }
}

/**
 * Throws if the body uses one of these unsupported members. They are refused and not ignored,
 * because a client that sends rules relies on them.
 */
export function refuseUnsupported(body: Setting, names: readonly string[]): void {
  const given = names.find((name) => hasContent(body[name]))
  if (given !== undefined)
    throw new RegistryError('notPermitted', `kafkats does not support ${given}`)
}

export function hasContent(value: unknown): boolean {
  return isRecord(value) || Array.isArray(value)
    ? Object.values(value).some(hasContent)
    : Boolean(value)
}

function hasSetting({ state }: RegistryStore, type: SettingType, subject: string): boolean {
  return subject === '' || subject === ALL_CONTEXTS || state.settings[type].has(subject)
}

function choice(
  given: unknown,
  choices: readonly string[],
  code: 'invalidLevel' | 'invalidMode',
): string {
  if (typeof given === 'string' && choices.includes(given.toUpperCase())) return given.toUpperCase()
  throw new RegistryError(
    code,
    `${JSON.stringify(given ?? null)} is not one of ${choices.join(', ')}`,
  )
}
