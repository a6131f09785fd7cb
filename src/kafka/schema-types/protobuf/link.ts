import { InvalidInputError } from '../../../base/errors.ts'
import { checkedName, checkNestingLevel, StepBudget } from '../limits.ts'
import {
  type Definition,
  isMapEntry,
  type ProtoMessage,
  type ProtoFile,
  SCALARS,
  type Scope,
  type TypeUse,
} from './model.ts'
import { Namespace } from './namespace.ts'

/**
 * Resolves the type names in parsed `.proto` files as protoc does, and checks their messages. Its
 * methods throw InvalidInputError.
 */
export class Linker {
  readonly #root = new Namespace<Definition>()
  readonly #budget = new StepBudget()

  /**
   * Adds a type. A file's own definition replaces a built-in one, because some clients register the
   * well-known imports too.
   */
  define(definition: Definition): void {
    const { fullName, file } = definition
    const namespace = this.#namespace(fullName)
    if (namespace.definition?.file === undefined) namespace.definition = definition
    else if (file !== undefined)
      throw new InvalidInputError(`${fullName.slice(1)} is defined twice`)
  }

  /**
   * Defines the types of a file, and sets the `definition` of each type that it uses. Call it after
   * linking the files that it imports.
   *
   * @param visible The files whose types it may use.
   *
   * @param missing The imports that were not found, for the error about an unknown type.
   *
   * @returns The file's messages, by their names within the package.
   */
  link(
    file: ProtoFile,
    visible: ReadonlySet<ProtoFile>,
    missing: ReadonlySet<string>,
  ): Map<string, Definition> {
    const prefix = file.name === '' ? '' : `.${file.name}`
    const messages = new Map<string, Definition>()
    const defineAll = (scope: Scope, outer: string): void => {
      for (const each of [...scope.enums, ...scope.messages]) {
        const [localName, message] = [outer + each.name, 'fields' in each ? each : undefined]
        const definition: Definition = {
          kind: message ? 'message' : 'enum',
          fullName: `${prefix}.${localName}`,
          localName,
          message,
          file,
        }
        this.define(definition)
        if ('values' in each && each.values.length === 0)
          throw new InvalidInputError(`the enum ${localName} has no value`)
        if (message === undefined) continue
        this.#check(message, file)
        messages.set(localName, definition)
        defineAll(message, `${localName}.`)
      }
    }
    defineAll(file, '')
    const resolve = (scope: Scope, fullName: string, uses: readonly TypeUse[]): void => {
      const namespace = this.#namespace(fullName)
      const extending = scope.extends
        .flatMap((each) => [each, ...each.fields])
        .map(({ type }) => type)
      for (const use of [...uses, ...extending].filter(({ name }) => !SCALARS.has(name))) {
        const found = namespace.find(use.name, (each) => visible.has(each.file ?? file))
        if (found === undefined) {
          const causes = Array.from(
            missing,
            (path) => `; the import ${path} is not among the references`,
          )
          throw new InvalidInputError(
            `the type ${use.name} is neither defined nor imported${causes.join('')}`,
          )
        }
        use.definition = found
      }
    }
    resolve(
      file,
      prefix,
      file.services.flatMap(({ methods }) =>
        methods.flatMap((each) => [each.request, each.response]),
      ),
    )
    for (const { message, fullName } of messages.values())
      if (message !== undefined)
        resolve(
          message,
          fullName,
          message.fields.map(({ type }) => type),
        )
    return messages
  }

  #namespace(fullName: string): Namespace<Definition> {
    const names = checkedName(fullName).split('.').slice(1)
    // The limit on nesting applies to the package and to the messages separately, so a full name
    // may have twice as many parts.
    checkNestingLevel(names.length / 2)
    return names.reduce((outer, name) => outer.inner(name), this.#root)
  }

  #check(message: ProtoMessage, { syntax }: ProtoFile): void {
    const { fields, oneofs, reserved, reservedNames } = message
    const invalid = (text: string): InvalidInputError =>
      new InvalidInputError(`the message ${message.name} ${text}`)
    const names = new Set<string>()
    const numbers = new Set<string>()
    const forbidden = new Set(reservedNames)
    this.#budget.spend(fields.length * reserved.length)
    for (const { name } of [...fields, ...oneofs]) {
      if (names.has(name)) throw invalid(`has the name ${name} twice`)
      names.add(name)
    }
    for (const { name, number, label } of fields) {
      if (numbers.has(`#${number}`)) throw invalid(`has the field number ${number} twice`)
      numbers.add(`#${number}`)
      if (
        forbidden.has(name) ||
        reserved.some(([first, last]) => number >= first && number <= last)
      )
        throw invalid(`has reserved the name or the number of its field ${name}`)
      if (label === 'required' && syntax !== 'proto2')
        throw invalid(`requires ${name}, which only proto2 allows`)
    }
    if (new Set(fields.flatMap(({ oneof }) => oneof ?? [])).size < oneofs.length)
      throw invalid('has a oneof without a field')
    if (!isMapEntry(message)) return
    const key = fields.find(({ number }) => number === 1)?.type.name ?? ''
    const isPair =
      fields.length === 2 &&
      numbers.has('#2') &&
      message.messages.length + message.enums.length === 0
    if (!isPair || !SCALARS.has(key) || ['bytes', 'float', 'double'].includes(key))
      throw invalid(
        'is the entry of a map, and needs a value and a key that is an integer, a bool or a string',
      )
  }
}
