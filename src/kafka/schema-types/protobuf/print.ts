import {
  type Element,
  entryName,
  type Enum,
  type ProtoField,
  isEdition,
  isMapEntry,
  MAX_ENUM_NUMBER,
  MAX_FIELD_NUMBER,
  type ProtoMessage,
  type Method,
  type Option,
  type ProtoFile,
  type Range,
  type Reservations,
  type Scope,
  type TypeUse,
} from './model.ts'
import { normalizedOptions, optionText } from './option-text.ts'
import { stringLiteralOf } from './tokens.ts'

/**
 * Prints a `.proto` file without comments, in the layout of Confluent's registry. Each message
 * keeps its position, because records identify their type by its index.
 *
 * @param normalize Whether to sort fields, values, imports and options, qualify type names, and
 * write entry messages as maps. The file's type names must then have been resolved by the linker.
 */
export function printProto(file: ProtoFile, normalize = false): string {
  return new ProtoPrinter(file, normalize).text()
}

/**
 * Returns a text for testing whether two files are the same schema. It ignores the orders that
 * Confluent's printer loses, which puts public imports last, nested messages after maps, and
 * `default` and `json_name` after the other options.
 */
export function protoIdentity(file: ProtoFile, normalize: boolean): string {
  const imports = file.imports.toSorted((a, b) =>
    (a.modifier ?? '').localeCompare(b.modifier ?? ''),
  )
  return new ProtoPrinter({ ...file, imports }, normalize, true).text()
}

class ProtoPrinter {
  readonly #file: ProtoFile
  readonly #normalize: boolean
  readonly #isIdentity: boolean
  readonly #lines: string[] = []
  #indent = ''
  /** Whether an empty line is due before the next line. */
  #isNewSection = false

  constructor(file: ProtoFile, normalize: boolean, isIdentity = false) {
    this.#file = file
    this.#normalize = normalize
    this.#isIdentity = isIdentity
  }

  text(): string {
    const file = this.#file
    this.#line(`${isEdition(file) ? 'edition' : 'syntax'} = "${file.syntax}";`)
    if (file.name !== '') this.#line(`package ${file.name};`)
    this.#section(this.#sorted(file.imports, 'path'), ({ path, modifier }) =>
      this.#line(`import ${modifier ? `${modifier} ` : ''}${stringLiteralOf(path)};`),
    )
    this.#options(file)
    this.#members(file, [], [])
    this.#section(file.services, (service) =>
      this.#block(`service ${service.name}`, () => {
        this.#options(service)
        this.#section(service.methods, (method) => this.#method(method))
      }),
    )
    return `${this.#lines.join('\n')}\n`
  }

  #message(message: ProtoMessage, head = `message ${message.name}`): void {
    this.#block(head, () => {
      this.#reserved(message, MAX_FIELD_NUMBER)
      this.#options(message)
      this.#members(message, this.#sorted(message.fields, 'number'), message.oneofs)
      this.#section(message.extensionRanges, ({ range, options }) =>
        this.#line(`extensions ${rangeText(range, MAX_FIELD_NUMBER)}${this.#inline(options)};`),
      )
    })
  }

  #members(scope: Scope, fields: readonly ProtoField[], oneofs: readonly Element[]): void {
    const own = new Set(scope.messages)
    const printedFields = fields.map((field) => (this.#normalize ? asMap(field, own) : field))
    const implicitMessages = new Set(
      [...printedFields, ...scope.extends.flatMap((each) => each.fields)].map(
        ({ declares }) => declares?.message,
      ),
    )
    const unprintedMessages = scope.messages.toReversed()
    // The implicit message of a map or a group takes a position too, so the messages before that
    // position must be printed before its field.
    const messagesBefore = (next?: readonly ProtoField[]): void => {
      if (this.#isIdentity && next !== undefined) return
      for (let count = next?.filter(({ declares }) => declares).length ?? Infinity; count > 0;) {
        const message = unprintedMessages.pop()
        if (message === undefined) return
        if (implicitMessages.has(message)) count--
        else this.#message(message)
      }
    }
    const block = (head: string, members: readonly ProtoField[], options: Option[] = []): void => {
      messagesBefore(members)
      this.#block(head, () => {
        this.#options({ options })
        this.#section(members, (field) => this.#field(field))
      })
    }
    const byOneof = new Map([undefined, ...oneofs].map((oneof) => [oneof, new Array<ProtoField>()]))
    for (const field of printedFields) byOneof.get(field.oneof)?.push(field)
    this.#section(byOneof.get(undefined) ?? [], (field) => {
      messagesBefore([field])
      this.#field(field)
    })
    this.#section(this.#sorted(oneofs, 'name'), (oneof) =>
      block(`oneof ${oneof.name}`, byOneof.get(oneof) ?? [], oneof.options),
    )
    this.#section(scope.extends, (each) => block(`extend ${this.#type(each.type)}`, each.fields))
    this.#isNewSection = true
    messagesBefore()
    for (const each of scope.enums) this.#enum(each)
  }

  #field({ name, label, type, number, options, declares }: ProtoField): void {
    const [head, tail] = [label ? `${label} ` : '', `= ${number}${this.#inline(options)}`]
    if (declares === undefined) return this.#line(`${head}${this.#type(type)} ${name} ${tail};`)
    const { kind, message } = declares
    if (kind === 'group') return this.#message(message, `${head}group ${message.name} ${tail}`)
    const types = this.#sorted(message.fields, 'number').map((each) => this.#type(each.type))
    this.#line(`map<${types.join(', ')}> ${name} ${tail};`)
  }

  #enum(element: Enum): void {
    this.#block(`enum ${element.name}`, () => {
      this.#reserved(element, MAX_ENUM_NUMBER)
      this.#options(element)
      // The first value is the default, so it stays first.
      const values = [
        ...element.values.slice(0, 1),
        ...this.#sorted(element.values.slice(1), 'number'),
      ]
      this.#section(values, ({ name, number, options }) =>
        this.#line(`${name} = ${number}${this.#inline(options)};`),
      )
    })
  }

  #method(method: Method): void {
    const [request, response] = [method.request, method.response].map(
      (each) => `(${each.isStream ? 'stream ' : ''}${this.#type(each)})`,
    )
    const head = `rpc ${method.name} ${request} returns ${response}`
    if (method.options.length === 0) this.#line(`${head};`)
    else this.#block(head, () => this.#options(method))
  }

  #reserved({ reserved, reservedNames }: Reservations, max: number): void {
    const ranges = this.#sorted(reserved, 0).map((range) => rangeText(range, max))
    const names = reservedNames.map((name) =>
      isEdition(this.#file) && /^[a-z_]\w*$/i.test(name) ? name : stringLiteralOf(name),
    )
    if (this.#normalize) names.sort()
    for (const list of [ranges, names])
      if (list.length > 0) this.#line(`reserved ${list.join(', ')};`)
  }

  #options({ options }: Pick<Element, 'options'>): void {
    this.#section(this.#optionTexts(options), (text) => this.#line(`option ${text};`))
  }

  #inline(options: readonly Option[]): string {
    const rank = ({ name }: Option): number => ['default', 'json_name'].indexOf(name)
    const texts = this.#optionTexts(
      this.#isIdentity ? options.toSorted((a, b) => rank(a) - rank(b)) : options,
    )
    return texts.length === 0 ? '' : ` [${texts.join(', ')}]`
  }

  #optionTexts(options: readonly Option[]): string[] {
    return (this.#normalize ? normalizedOptions(options) : options).map(optionText)
  }

  #type({ name, definition }: TypeUse): string {
    return this.#normalize ? (definition?.fullName ?? name) : name
  }

  #sorted<T>(items: readonly T[], key: keyof T): readonly T[] {
    return this.#normalize
      ? items.toSorted((a, b) => Number(a[key] > b[key]) - Number(a[key] < b[key]))
      : items
  }

  #section<T>(items: readonly T[], print: (item: T) => void): void {
    this.#isNewSection = true
    for (const item of items) print(item)
  }

  #block(head: string, printBody: () => void): void {
    this.#line(`${head} {`)
    const [outer, count] = [this.#indent, this.#lines.length]
    this.#indent += '  '
    printBody()
    this.#indent = outer
    this.#isNewSection = false
    // An empty block is closed on the line that opened it.
    this.#lines.push(`${this.#lines.length === count ? this.#lines.pop() : outer}}`)
  }

  #line(text: string): void {
    if (this.#isNewSection && !this.#lines.at(-1)?.endsWith('{'))
      this.#lines.push(this.#indent.slice(2))
    this.#isNewSection = false
    this.#lines.push(this.#indent + text)
  }
}

/**
 * Rewrites a repeated field of an explicit entry message as a map, if protoc would generate the
 * same entry message from that map.
 */
function asMap(field: ProtoField, nested: Set<ProtoMessage>): ProtoField {
  const message = field.type.definition?.message
  const isMap =
    field.label === 'repeated' && message?.name === entryName(field.name) && isMapEntry(message)
  return isMap && nested.delete(message) ? { ...field, declares: { kind: 'map', message } } : field
}

function rangeText([first, last]: Range, max: number): string {
  return first === last ? `${first}` : `${first} to ${last === max ? 'max' : last}`
}
