import { useState } from 'preact/hooks'
import { Dialog, Field, Form } from '../components'
import { useQuery } from '../data'
import { peer } from '../peer'

const kinds = [
  { kind: 'http', title: 'HTTP endpoint' },
  { kind: 'mcp', title: 'MCP server' },
  { kind: 'docs-search', title: 'Document search over a folder' },
  { kind: 'table-query', title: 'SQL queries over a folder of tables' },
  { kind: 'web-research', title: 'Web research' },
] as const

type Kind = (typeof kinds)[number]['kind']

/** Splits a command line into arguments. Quotes are the only shell syntax supported. */
const splitCommand = (command: string): string[] => [...command.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g)].map(m => m[1] ?? m[2] ?? m[3]!)

/** The dialog for offering a tool. An MCP server takes two steps: list its tools, then select the tools to offer. */
export function Offer({ onClose, onDone }: { onClose(): void; onDone(): void }) {
  const [kind, setKind] = useState<Kind>('http')
  const [name, setName] = useState('')
  const [description, setDescription] = useState('')
  const [price, setPrice] = useState('0.001')
  const [audience, setAudience] = useState<string>()
  const circles = useQuery(() => peer.circle.list())
  const [source, setSource] = useState('')
  const [schema, setSchema] = useState('{ "type": "object" }')
  const [serverTools, setServerTools] = useState<string[]>()
  const [selected, setSelected] = useState<string[]>([])

  const registerServer = (tools?: string[]) => {
    const [command = '', ...args] = splitCommand(source)
    const isUrl = /^https?:/.test(command)
    return peer.bridge.registerMCPServer({ url: isUrl ? command : `stdio://${command}`, args, price, ...(audience && { audience }), ...(tools && { tools }) })
  }

  const submit = async () => {
    if (kind === 'mcp') {
      if (serverTools && selected.length === 0) throw new Error('Select at least one tool.')
      if (serverTools) return void (await registerServer(selected))
      const { available } = await registerServer()
      setServerTools(available ?? [])
      return
    }
    const provider = kind === 'http' ? { type: 'http', url: source } : { type: 'builtin', tool: kind, ...(source && { folder: source }) }
    await peer.tool.register({ name, description, price, ...(audience && { audience }), inputSchema: kind === 'http' ? JSON.parse(schema) : {}, provider })
  }

  const needsChoice = kind === 'mcp' && !serverTools
  return (
    <Dialog title="Offer a tool" onClose={onClose}>
      <Form action={needsChoice ? 'List tools' : 'Offer'} submit={submit} onDone={() => needsChoice || onDone()} onCancel={onClose}>
        <Field label="Tool type">
          {id => (
            <select id={id} value={kind} disabled={serverTools !== undefined} onChange={e => setKind(e.currentTarget.value as Kind)}>
              {kinds.map(k => (
                <option key={k.kind} value={k.kind}>
                  {k.title}
                </option>
              ))}
            </select>
          )}
        </Field>
        {kind !== 'mcp' && (
          <>
            <Field label="Name" hint="Letters, digits and _ . -">
              {id => <input id={id} required maxLength={128} pattern="[A-Za-z0-9_.\-]+" value={name} onInput={e => setName(e.currentTarget.value)} />}
            </Field>
            <Field label="Description" hint="Agents select tools by their description. Describe what the tool does and when to use it.">
              {id => <textarea id={id} required rows={2} maxLength={8192} value={description} onInput={e => setDescription(e.currentTarget.value)} />}
            </Field>
          </>
        )}
        {kind === 'http' && (
          <>
            <Field label="URL" hint="Each call sends its parameters to this URL as a JSON POST request.">
              {id => <input id={id} type="url" required placeholder="http://127.0.0.1:8080/" value={source} onInput={e => setSource(e.currentTarget.value)} />}
            </Field>
            <Field label="Input schema" hint="A JSON Schema. Calls that fail validation are rejected before payment.">
              {id => <textarea id={id} class="code" rows={3} spellcheck={false} value={schema} onInput={e => setSchema(e.currentTarget.value)} />}
            </Field>
          </>
        )}
        {kind === 'mcp' && (
          <Field label="Command or URL" hint="For example, npx -y @modelcontextprotocol/server-everything, or https://…">
            {id => <input id={id} required disabled={serverTools !== undefined} value={source} onInput={e => setSource(e.currentTarget.value)} />}
          </Field>
        )}
        {(kind === 'docs-search' || kind === 'table-query') && (
          <Field label="Folder" hint="Callers can read only the files in this folder.">
            {id => <input id={id} required placeholder="/srv/documents" value={source} onInput={e => setSource(e.currentTarget.value)} />}
          </Field>
        )}
        {serverTools && (
          <fieldset>
            <legend>Tools to offer</legend>
            {serverTools.map(tool => (
              <label key={tool} class="choice">
                <input type="checkbox" checked={selected.includes(tool)} onChange={e => setSelected(e.currentTarget.checked ? [...selected, tool] : selected.filter(t => t !== tool))} />
                {tool}
              </label>
            ))}
            <small>This selection replaces any earlier selection for this server. Unselected tools are removed.</small>
          </fieldset>
        )}
        {!needsChoice && (
          <Field label="Audience" hint="Only these peers can find and call the tool.">
            {id => (
              <select id={id} value={audience ?? ''} onChange={e => setAudience(e.currentTarget.value || undefined)}>
                <option value="">Your circle, or this peer only</option>
                <option value="public">The public</option>
                {circles.data?.filter(c => c.role !== 'removed').map(c => <option key={c.name} value={c.name}>Circle {c.name}</option>)}
                <option value="private">This peer only</option>
              </select>
            )}
          </Field>
        )}
        {!needsChoice && (
          <Field label="USDC per call" hint="Enter 0 for a free tool.">
            {id => <input id={id} inputMode="decimal" required value={price} onInput={e => setPrice(e.currentTarget.value)} />}
          </Field>
        )}
      </Form>
    </Dialog>
  )
}
