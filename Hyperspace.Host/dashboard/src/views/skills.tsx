import { useState } from 'preact/hooks'
import type { SkillInfo } from '../../../../sdk/typescript/src/api'
import { Audience, Card, Confirm, Dialog, Empty, Peer, QueryResult } from '../components'
import { useQuery } from '../data'
import { peer } from '../peer'
import { useFilter } from '../route'

interface Action {
  label: string
  subject: string
  text: string
  danger?: boolean
  /** The content that the user approves. */
  diff?: string
  /** Returns a further action if one is needed. */
  run(): Promise<unknown>
}

// Invisible and bidirectional characters could hide code from a reviewer.
const reveal = (text: string) => text.replace(/(?![\n\t]|\r\n)[\p{Cc}\p{Cf}]/gu, c => `\\u{${c.codePointAt(0)!.toString(16)}}`)

const Source = ({ text }: { text: string }) => <pre class="source" tabIndex={0}>{reveal(text)}</pre>

function Files({ skill, onClose }: { skill: SkillInfo; onClose(): void }) {
  const [file, setFile] = useState('SKILL.md')
  const content = useQuery(() => peer.skills.show({ name: skill.version, file }), file)
  return (
    <Dialog title={skill.name} onClose={onClose}>
      <QueryResult of={content}>
        {({ files, text }) => (
          <>
            <select aria-label="File" value={file} onChange={e => setFile(e.currentTarget.value)}>
              {files.map(path => <option key={path}>{path}</option>)}
            </select>
            <Source text={text ?? 'The file is binary.'} />
          </>
        )}
      </QueryResult>
      <footer><button onClick={onClose}>Close</button></footer>
    </Dialog>
  )
}

export function Skills() {
  const page = useQuery(() => peer.skills.list({}), 0, 5000)
  const circles = useQuery(() => peer.circle.list()).data ?? []
  const self = useQuery(() => peer.node.info()).data?.peerId
  const [filter, setFilter] = useFilter('query')
  const [shown, setShown] = useState<SkillInfo>()
  const [action, setAction] = useState<Action>()
  const matches = (skill: SkillInfo) => `${skill.name} ${skill.description}`.toLowerCase().includes(filter.toLowerCase())

  function getActions({ name, version, key, status, folders, author, audience, approved }: SkillInfo): Omit<Action, 'subject'>[] {
    if (status === 'local') {
      return circles.map(circle => ({ label: `Share with ${circle.name}`, text: `Every member of ${circle.name} receives every file in ${folders[0]}. Remove erases the shared version again.`, run: () => peer.skills.add({ path: folders[0]!, audience: circle.name }) }))
    }
    const isAdmin = status !== 'withdrawn' && circles.some(circle => circle.name === audience && circle.role === 'admin')
    const install = async () => {
      const { diff } = await peer.skills.install({ name: version })
      return diff && { label: 'Approve and install', subject: name, text: 'This machine’s agents may run this content. Uninstall removes it again.', diff, run: () => peer.skills.install({ name: version, approve: version }) }
    }
    return [
      folders.length > 0
        ? { label: 'Uninstall', text: 'The skill is removed from this machine only, and following its circle no longer installs it. Files that you edited stay. Install undoes this.', run: () => peer.skills.remove({ name, uninstallOnly: true }) }
        : status !== 'pending' && { label: 'Install', text: 'This machine’s coding agents load the skill in their next session. Executable content is shown first. Uninstall undoes this.', run: install },
      isAdmin && !approved && { label: 'Approve', text: `The members of ${audience} who follow the circle receive this version. Take down erases it again.`, run: () => peer.lessons.review({ ids: [version], decision: 'approve' }) },
      author === self
        ? { label: 'Remove', danger: true, text: 'Your versions with this name are erased for every audience, and the skill is uninstalled here. This cannot be undone. The folder from which you shared it stays.', run: () => peer.skills.remove({ name }) }
        : isAdmin && { label: 'Take down', danger: true, text: `All versions are erased at every member of ${audience}. To undo this, an admin runs: hyperspace lessons restore ${key}`, run: () => peer.lessons.review({ ids: [key], decision: 'takedown' }) },
    ].filter(item => item !== false)
  }

  return (
    <Card title="Your team’s and this machine’s skills">
      <div class="search">
        <input type="search" aria-label="Filter skills" placeholder="Filter skills" value={filter} onInput={e => setFilter(e.currentTarget.value)} />
        {circles.map(({ name }) => {
          const stop = page.data?.following.includes(name) ?? false
          const label = stop ? 'Unfollow' : 'Follow'
          const text = stop ? 'This machine gets no more updates. Installed skills stay. Follow undoes this.' : 'Approved skills are installed, updated and taken down on this machine automatically, except those that you uninstalled. Executable content waits for your approval. Unfollow ends this.'
          return <button key={name} onClick={() => setAction({ label, subject: name, text, run: () => peer.skills.follow({ audience: name, stop }) })}>{label} {name}</button>
        })}
      </div>
      <QueryResult of={page}>
        {({ skills }) =>
          skills.length === 0 ? (
            <Empty title="No skills yet">To share one, run <code>hyperspace skills add FOLDER</code>.</Empty>
          ) : !skills.some(matches) ? (
            <Empty title="No matching skills" />
          ) : (
            <ul class="notes skills">
              {skills.filter(matches).map(skill => (
                <li key={skill.id + skill.version}>
                  <div>
                    <strong>{skill.name}</strong>
                    <p>{skill.description}</p>
                    <small>
                      <Audience of={skill.audience} />
                      {skill.status !== 'current' && <span class="status quiet">{skill.status}</span>}
                      {skill.folders.length > 0 && <span class="status quiet">installed</span>}
                      {skill.number > 0 && <><span>v{skill.number} <code>{skill.version.slice(0, 12)}</code></span><Peer id={skill.author} /></>}
                      {skill.evidence.shown > 0 && <span>read {skill.evidence.shown}×, helped {skill.evidence.helped}×, wrong {skill.evidence.failed}×</span>}
                    </small>
                    {skill.warnings.map(warning => <p key={warning} class="muted">Warning: {warning}</p>)}
                  </div>
                  {skill.author && <button aria-label={`Show ${skill.name}`} onClick={() => setShown(skill)}>Show</button>}
                  {getActions(skill).map(item => (
                    <button key={item.label} aria-label={`${item.label}: ${skill.name}`} onClick={() => setAction({ ...item, subject: skill.name })}>{item.label}</button>
                  ))}
                </li>
              ))}
            </ul>
          )
        }
      </QueryResult>
      {shown && <Files skill={shown} onClose={() => setShown(undefined)} />}
      {action && (
        <Confirm
          key={action.label}
          title={`${action.label}: ${action.subject}`}
          action={action.label}
          danger={action.danger ?? false}
          subject={action.diff && <Source text={action.diff} />}
          submit={action.run}
          onClose={() => setAction(undefined)}
          onDone={(next?: unknown) => (setAction(next instanceof Object && 'run' in next ? (next as Action) : undefined), page.refresh())}
        >
          {action.text}
        </Confirm>
      )}
    </Card>
  )
}
