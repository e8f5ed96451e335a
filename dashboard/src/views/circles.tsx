import { useState } from 'preact/hooks'
import type { Circle, CircleInvitation, CircleMember } from '../../../sdk/typescript/src/api'
import { Card, Confirm, Dialog, type DialogProps, Empty, Field, Form, Peer, QueryResult, Status } from '../components'
import { refreshNames, useQuery } from '../data'
import { date } from '../format'
import { peer } from '../peer'

type Change =
  | { kind: 'create' | 'join' | 'trust' }
  | { kind: 'invite' | 'leave'; circle: string }
  | { kind: 'review'; circle: string; isOn: boolean }
  | { kind: 'promote' | 'remove'; circle: string; member: CircleMember }
  | { kind: 'clear'; peerId: string }

const pollInterval = 3000

async function loadCircles() {
  const circles = await peer.circle.list()
  return Promise.all(circles.map(async circle => ({ circle, members: circle.role === 'removed' ? [] : await peer.circle.members({ name: circle.name }) })))
}

export function Circles() {
  const circles = useQuery(loadCircles, 0, pollInterval)
  const settings = useQuery(() => peer.trust.list(), 0, pollInterval)
  const [change, setChange] = useState<Change>()
  const onClose = () => setChange(undefined)
  const onDone = () => {
    onClose()
    circles.refresh()
    settings.refresh()
    refreshNames()
  }
  return (
    <>
      <Card
        title="Your circles"
        note={
          <span class="actions">
            <button onClick={() => setChange({ kind: 'join' })}>Join with a ticket</button>
            <button class="primary" onClick={() => setChange({ kind: 'create' })}>Create a circle</button>
          </span>
        }
      >
        <QueryResult of={circles}>
          {list =>
            list.length === 0 ? (
              <Empty title="No circles yet">A circle is a private group of peers, such as your team or your own devices. Without one, your runs, lessons and notes stay private.</Empty>
            ) : (
              <p class="muted">Members share runs, lessons and notes, and give each other credit. Other peers cannot read a circle’s records.</p>
            )
          }
        </QueryResult>
      </Card>
      {circles.data?.map(({ circle, members }) => <Members key={circle.name} circle={circle} members={members} setChange={setChange} />)}
      <Card title="Trusted and blocked peers" note={<button onClick={() => setChange({ kind: 'trust' })}>Trust or block a peer</button>}>
        <QueryResult of={settings}>
          {list =>
            list.length === 0 ? (
              <Empty title="No trusted or blocked peers">Every peer outside your circles is a stranger.</Empty>
            ) : (
              <table>
                <thead>
                  <tr>
                    <th>Peer</th>
                    <th>Relation</th>
                    <th><span class="sr-only">Actions</span></th>
                  </tr>
                </thead>
                <tbody>
                  {list.map(({ peerId, relation }) => (
                    <tr key={peerId}>
                      <td><Peer id={peerId} /></td>
                      <td><Status of={relation} /></td>
                      <td class="actions">
                        <button aria-label={`Clear the setting for ${peerId}`} onClick={() => setChange({ kind: 'clear', peerId })}>Clear</button>
                      </td>
                    </tr>
                  ))}
                </tbody>
              </table>
            )
          }
        </QueryResult>
      </Card>
      {change && <ChangeDialog change={change} onClose={onClose} onDone={onDone} />}
    </>
  )
}

function Members({ circle, members, setChange }: { circle: Circle; members: CircleMember[]; setChange(change: Change): void }) {
  const isAdmin = circle.role === 'admin'
  return (
    <Card
      title={circle.isDefault ? `${circle.name} (default)` : circle.name}
      note={
        <span class="actions">
          {isAdmin && <button aria-label={`Invite a peer to ${circle.name}`} onClick={() => setChange({ kind: 'invite', circle: circle.name })}>Invite</button>}
          {isAdmin && <button aria-label={`Lesson review: ${circle.reviewLessons ? 'on' : 'off'}, in ${circle.name}`} onClick={() => setChange({ kind: 'review', circle: circle.name, isOn: !circle.reviewLessons })}>Lesson review: {circle.reviewLessons ? 'on' : 'off'}</button>}
          <button aria-label={`Leave ${circle.name}`} onClick={() => setChange({ kind: 'leave', circle: circle.name })}>Leave</button>
        </span>
      }
    >
      {circle.role === 'removed' ? (
        <Empty title="This peer was removed">Ask an admin for a new ticket, or leave the circle to delete it from this list.</Empty>
      ) : (
        <div class="scroll" tabIndex={0} role="region" aria-label={`Members of ${circle.name}`}>
          <table class="stack">
            <thead>
              <tr>
                <th>Member</th>
                <th>Role</th>
                <th>Status</th>
                <th>Peer ID</th>
                <th><span class="sr-only">Actions</span></th>
              </tr>
            </thead>
            <tbody>
              {members.map(member => (
                <tr key={member.peerId}>
                  <td><b>{member.displayName}</b></td>
                  <td data-name="Role">{member.role}</td>
                  <td data-name="Status"><Status of={member.status} /></td>
                  <td class="muted"><code>{member.peerId}</code></td>
                  <td class="actions">
                    {isAdmin && member.role !== 'admin' && (
                      <button aria-label={`Promote ${member.displayName}`} onClick={() => setChange({ kind: 'promote', circle: circle.name, member })}>Promote</button>
                    )}
                    {isAdmin && member.status !== 'this peer' && (
                      <button aria-label={`Remove ${member.displayName}`} onClick={() => setChange({ kind: 'remove', circle: circle.name, member })}>Remove</button>
                    )}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </Card>
  )
}

function ChangeDialog({ change, ...dialog }: DialogProps & { change: Change }) {
  switch (change.kind) {
    case 'create':
      return <Prompt {...dialog} title="Create a circle" action="Create" label="Name" hint="Lowercase letters, digits and hyphens. Only members see the name." submit={name => peer.circle.create({ name })} />
    case 'join':
      return <Prompt {...dialog} title="Join a circle" action="Join" label="Ticket" hint="The inviting peer must be running." submit={ticket => peer.circle.join({ ticket })} />
    case 'trust':
      return <Trust {...dialog} />
    case 'invite':
      return <Invite {...dialog} circle={change.circle} />
    case 'review':
      return (
        <Confirm {...dialog} title={`Turn lesson review ${change.isOn ? 'on' : 'off'}?`} action={change.isOn ? 'Turn on' : 'Turn off'} submit={() => peer.circle.configure({ name: change.circle, reviewLessons: change.isOn })}>
          {change.isOn ? 'A member’s new lesson reaches agents only after an admin approves it.' : 'New lessons reach the members’ agents immediately.'}
        </Confirm>
      )
    case 'leave':
      return (
        <Confirm {...dialog} title={`Leave ${change.circle}?`} action="Leave" danger submit={() => peer.circle.leave({ name: change.circle })}>
          The members keep the records that you have shared. To join again, you need a new ticket.
        </Confirm>
      )
    case 'promote':
      return (
        <Confirm {...dialog} title={`Promote ${change.member.displayName}?`} action="Promote" submit={() => peer.circle.promote({ name: change.circle, peerId: change.member.peerId })}>
          An admin can invite, remove and promote members.
        </Confirm>
      )
    case 'remove':
      return (
        <Confirm {...dialog} title={`Remove ${change.member.displayName}?`} action="Remove" danger submit={() => peer.circle.remove({ name: change.circle, peerId: change.member.peerId })}>
          The circle’s key is rotated and reusable tickets are revoked. The peer keeps the records that it has already received.
        </Confirm>
      )
    case 'clear':
      return (
        <Confirm {...dialog} title="Clear the setting?" action="Clear" submit={() => peer.trust.set({ peerId: change.peerId, relation: 'stranger' })}>
          The peer becomes a stranger, unless it is a member of one of your circles.
        </Confirm>
      )
  }
}

function Prompt(props: DialogProps & { title: string; action: string; label: string; hint: string; submit(value: string): Promise<unknown> }) {
  const [value, setValue] = useState('')
  return (
    <Dialog title={props.title} onClose={props.onClose}>
      <Form action={props.action} submit={() => props.submit(value.trim())} onDone={props.onDone} onCancel={props.onClose}>
        <Field label={props.label} hint={props.hint}>
          {id => <input id={id} required autofocus autocomplete="off" value={value} onInput={e => setValue(e.currentTarget.value)} />}
        </Field>
      </Form>
    </Dialog>
  )
}

function Invite({ circle, onClose }: DialogProps & { circle: string }) {
  const [reusable, setReusable] = useState(false)
  const [invitation, setInvitation] = useState<CircleInvitation>()
  return (
    <Dialog title={`Invite a peer to ${circle}`} onClose={onClose}>
      {invitation ? (
        <form onSubmit={event => (event.preventDefault(), onClose())}>
          <Field label="Ticket" hint={`Admits ${reusable ? 'any number of peers' : 'one peer'} until ${date(invitation.expiresAt)}. Send it privately and keep this peer running.`}>
            {id => <textarea id={id} class="code" rows={5} readOnly value={invitation.ticket} onFocus={e => e.currentTarget.select()} />}
          </Field>
          <p>
            On the other machine, run <code>hyperspace circle join TICKET</code>.
          </p>
          <footer>
            <button class="primary">Done</button>
          </footer>
        </form>
      ) : (
        <Form action="Create ticket" submit={() => peer.circle.invite({ name: circle, reusable }).then(setInvitation)} onDone={() => undefined} onCancel={onClose}>
          <p>The ticket expires in 24 hours. A new member can read all of the circle’s records.</p>
          <label class="choice">
            <input type="checkbox" checked={reusable} onChange={e => setReusable(e.currentTarget.checked)} /> Admit any number of peers, such as servers or CI jobs
          </label>
        </Form>
      )}
    </Dialog>
  )
}

function Trust({ onClose, onDone }: DialogProps) {
  const [peerId, setPeerId] = useState('')
  const [relation, setRelation] = useState<'trusted' | 'blocked'>('trusted')
  const hint = relation === 'trusted' ? 'The peer gets credit, and its public lessons reach your agents.' : 'The peer’s connections and records are rejected.'
  return (
    <Dialog title="Trust or block a peer" onClose={onClose}>
      <Form action="Save" submit={() => peer.trust.set({ peerId: peerId.trim(), relation })} onDone={onDone} onCancel={onClose}>
        <Field label="Peer ID or display name">
          {id => <input id={id} required autofocus autocomplete="off" value={peerId} onInput={e => setPeerId(e.currentTarget.value)} />}
        </Field>
        <Field label="Relation" hint={hint}>
          {id => (
            <select id={id} value={relation} onChange={e => setRelation(e.currentTarget.value as typeof relation)}>
              <option value="trusted">Trusted</option>
              <option value="blocked">Blocked</option>
            </select>
          )}
        </Field>
      </Form>
    </Dialog>
  )
}
