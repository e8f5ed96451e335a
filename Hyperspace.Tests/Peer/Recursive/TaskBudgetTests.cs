using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Recursive;
using Hyperspace.Actors.Recursive.Execution;
using Hyperspace.Actors.State;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Tests.Recursive;

/// <summary>Tests that tasks, subtasks and calls share one session's budget exactly, however they are interleaved, repeated and recovered.</summary>
public class TaskBudgetTests
{
    private static readonly SessionId Root = new("ses_user");
    private static readonly DateTimeOffset Start = DateTimeOffset.UnixEpoch;
    private static readonly TraceStep Step = new(0, StepKinds.Tool, "seller/t", Start, TimeSpan.Zero, Micro(0), true, null, null, null);

    [Fact]
    public void Tasks_and_calls_are_admitted_exactly_while_all_their_budgets_allow()
    {
        for (var seed = 0; seed < Thorough.Of(5_000, 200); seed++)
        {
            new Tree(seed).Grow();
        }
    }

    [Fact]
    public void Session_with_65536_waiting_tasks_accepts_calls_and_forgets_settled_accounts()
    {
        var session = new Journal(1);
        var tasks = Enumerable.Range(0, 65_536).Select(i => Open(i, Root, 1, draws: true)).ToList();
        Assert.True(tasks.TrueForAll(session.Send));
        Assert.True(session.Send(new SessionCommands.Reserve(Root, "call", Micro(1), "tool", null)));

        Assert.True(tasks.Take(1000).All(task => session.Send(End(task.SessionId))));
        Assert.Equal(tasks.Count - 1000 + SessionLimits.MaxClosedAccounts, session.State.Accounts.Count);
    }

    [Fact]
    public void Settled_account_names_its_recovered_result_until_the_tasks_step_expires()
    {
        const string Recovered = TraceStep.RecoveredPrefix + "resultId 1]";
        var session = new Journal(1);
        var task = Open(1, Root, 1, draws: true);
        session.Send(task);
        session.Send(new SessionCommands.Reserve(task.SessionId, "call", Micro(1), "tool", "channel", "hash") { IdempotencyKey = "key" });
        session.Send(new SessionCommands.Commit(task.SessionId, "call", Micro(1), Step with { Ok = false }) { MayBeRefunded = true });
        session.Send(End(task.SessionId));
        session.Add(new SessionEvents.InAccount("task_1", new SessionEvents.Refunded("call", Micro(0)) { Output = Recovered }));
        session.Add(new SessionEvents.Refunded("task_1", Micro(0)));
        session.Recover(fromSnapshot: true);

        Assert.Equal(["task_1"], session.State.ClosedAccounts);
        Assert.Equal(Recovered, GetOutput(session.State.WithPayloadsOfNewest(1)));
        Assert.Equal(TraceContent.Expired, GetOutput(session.State.WithPayloadsOfNewest(0)));

        string? GetOutput(SessionState state) => Assert.Single(state.Find(task.SessionId)!.Trace.Steps).Output;
    }

    private static Amount Micro(long units) => Amount.MicroUsdc((ulong)units);

    private static SessionCommands.Begin Open(int number, SessionId payer, long budget, bool draws)
    {
        var request = new TaskRequest("1", null, null, payer, null, TimeSpan.FromHours(1)) { DrawsOnSession = draws };
        return TaskBudget.CreateBeginCommand(new TaskEvents.Begun(new TaskId($"task_{number}"), request, Micro(budget), Start), TaskLineage.None);
    }

    private static SessionCommands.End End(SessionId account) =>
        new(account, null) { Charge = Step with { Kind = StepKinds.Task, Name = TaskAccounts.GetTask(account) } };

    private sealed class Journal
    {
        private static readonly GuardPolicy Policy = new() { MaxOperationsPerSecond = int.MaxValue };
        private readonly List<ISessionEvent> _events = [];

        public Journal(long budget) => Send(new SessionCommands.Begin(Root, null, Micro(budget), null));

        public SessionState State { get; private set; } = null!;

        public bool Send(ISessionMessage command)
        {
            var (events, refusal) = TaskAccounts.Decide(State, command, Policy, Start);
            _events.AddRange(events);
            State = events.Aggregate(State, TaskAccounts.Apply);
            return refusal is null;
        }

        public void Add(ISessionEvent evt)
        {
            _events.Add(evt);
            State = TaskAccounts.Apply(State, evt);
        }

        public void Recover(bool fromSnapshot) =>
            State = fromSnapshot ? Reread(State) : _events.Select(Reread).Aggregate((SessionState?)null, TaskAccounts.Apply)!;

        private static T Reread<T>(T record)
            where T : notnull => (T)SessionJournal.Format.FromBytes(SessionJournal.Format.GetManifest(record), SessionJournal.Format.ToBytes(record));
    }

    /// <summary>The model of the session or a task.</summary>
    private sealed class Node(SessionId id, Node? parent, long max, bool draws)
    {
        public SessionId Id => id;

        public List<Node> Children { get; } = [];

        public long Paid { get; set; }

        public long Calling { get; set; }

        public bool HasEnded { get; set; }

        public bool IsSettled { get; set; }

        public long Reserved => Calling + Children.Where(child => !child.IsSettled).Sum(child => child.Held);

        public long Used => Paid + Calling + Children.Sum(child => child.Held);

        public long Available => HasEnded ? 0 : Math.Min(max - Used, ParentAllows);

        private long ParentAllows => draws ? parent!.Available : long.MaxValue;

        private long Held => draws || IsSettled ? Used : max;
    }

    private sealed class Tree
    {
        private readonly Random _random;
        private readonly Journal _session;
        private readonly List<Node> _nodes;
        private readonly List<(Node Payer, string Id, long Price)> _calls = [];

        public Tree(int seed)
        {
            _random = new(seed);
            var max = _random.Next(1000);
            _session = new(max);
            _nodes = [new(Root, null, max, draws: false)];
        }

        public void Grow()
        {
            for (var i = 0; i < 120; i++)
            {
                Act(_nodes[_random.Next(_nodes.Count)], i);
                Assert.Equal(Micro(_nodes[0].Used), _session.State.Spent + _session.State.Reserved);
            }

            while (_calls.Count > 0)
            {
                EndCall();
            }

            _nodes.Skip(1).Reverse().ToList().ForEach(Settle);
            var paid = Micro(_nodes.Sum(node => node.Paid));
            var state = _session.State;
            Assert.True(paid <= state.Begun.Max);
            Assert.Equal((paid, 0, 0, _nodes.Count - 1), (state.Spent, state.Open.Count, state.OpenTasks, state.ClosedAccounts.Count));
            Assert.Equal(paid, state.Trace.Totals.GetValueOrDefault((Step.Kind, Step.Name), Micro(0)));
        }

        private void Act(Node node, int i)
        {
            var amount = _random.Next(4) == 0 ? node.Available + _random.Next(2) : _random.Next(60);
            switch (_random.Next(10))
            {
                case 0 or 1 when _nodes.Count < 12:
                    Begin(node, i, amount, draws: _random.Next(3) > 0);
                    break;
                case 2 or 3 or 4:
                    if (Send(new SessionCommands.Reserve(node.Id, $"c{i}", Micro(amount), "tool", null), !node.HasEnded && amount <= node.Available))
                    {
                        node.Calling += amount;
                        _calls.Add((node, $"c{i}", amount));
                    }

                    break;
                case 5 or 6 or 7 when _calls.Count > 0:
                    EndCall();
                    break;
                case 8 when node.Id != Root:
                    Settle(node);
                    break;
                case 9:
                    _session.Recover(fromSnapshot: _random.Next(2) == 0);
                    break;
            }
        }

        private void Begin(Node payer, int number, long amount, bool draws)
        {
            var budget = draws ? amount * 10 : amount;
            var open = Open(number, payer.Id, budget, draws);
            if (Send(open, !payer.HasEnded && (draws || budget <= payer.Available)))
            {
                _nodes.Add(new(open.SessionId, payer, budget, draws));
                payer.Children.Add(_nodes[^1]);
            }
        }

        private void EndCall()
        {
            var call = _calls[_random.Next(_calls.Count)];
            var cost = _random.Next(3) == 0 ? 0 : call.Price;
            Assert.True(_session.Send(new SessionCommands.Commit(call.Payer.Id, call.Id, Micro(cost), Step)));
            _calls.Remove(call);
            call.Payer.Calling -= call.Price;
            call.Payer.Paid += cost;
        }

        private void Settle(Node task)
        {
            Send(End(task.Id), isAllowed: true);
            task.HasEnded = true;
            task.IsSettled = task.Reserved == 0;
        }

        // Sometimes sends the command again, as after a crash.
        private bool Send(ISessionMessage command, bool isAllowed)
        {
            for (var tries = _random.Next(1, 3); tries > 0; tries--)
            {
                Assert.Equal(isAllowed, _session.Send(command));
            }

            return isAllowed;
        }
    }
}
