using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;

namespace Hyperspace.Actors.State;

/// <summary>
/// The amount that a task's session has drawn from its parent session. The parent always holds at least <see cref="Covered"/>, and the task's session reserves
/// nothing beyond it. Only the parent persists the amount, so a recovered session starts with no cover and draws again.
/// </summary>
/// <param name="Covered">The amount that the parent certainly holds, in micro-units.</param>
/// <param name="Revision">The last known revision of the parent's reservation.</param>
/// <param name="Expected">The usage, in micro-units, for which the parent's reservation needs no resizing, or null if it is unknown.</param>
internal sealed record SessionFunding(ulong Covered, int Revision, ulong? Expected)
{
    /// <summary>The funding of a new session.</summary>
    public static SessionFunding Initial { get; } = new(0, 0, 0);

    /// <summary>The funding of a recovered session.</summary>
    public static SessionFunding Unknown { get; } = new(0, -1, null);

    /// <summary>Decides how much a parent session holds for a task.</summary>
    public static SessionDecision Decide(SessionState parent, SessionCommands.Draw draw)
    {
        if (!parent.Open.TryGetValue(draw.ReservationId, out var open))
        {
            return new Refusal(ErrorCodes.SessionEnded, $"Session '{parent.Begun.Id}' no longer pays for task {draw.ReservationId}. Start a new task.");
        }

        // The cost of an ended task must not grow while it is settled. Any other session pays for the tasks that it began before it ended.
        var isClosed = parent.Ended is not null && TaskCommands.FindOwner(parent.Begun.Id) is not null;
        var held = open.Amount.MicroUnits;
        var available = held + (isClosed ? 0 : parent.Remaining.MicroUnits);
        var granted = draw.Demands.Aggregate(Math.Min(draw.Used, available), (sum, demand) => demand <= available - sum ? sum + demand : sum);
        var amount = draw.Revision == open.Revision ? granted : Math.Max(granted, held);
        return SessionDecision.FromEvent(new SessionEvents.Resized(draw.ReservationId, new Amount(amount, open.Amount.Currency)));
    }

    /// <summary>Returns a parent session after one of its reservations was resized.</summary>
    public static SessionState Apply(SessionState parent, SessionEvents.Resized resized)
    {
        var open = parent.Open[resized.ReservationId];
        return parent with
        {
            Reserved = parent.Reserved - open.Amount + resized.Amount,
            Open = parent.Open.SetItem(resized.ReservationId, open with { Amount = resized.Amount, Revision = open.Revision + 1 }),
        };
    }

    /// <summary>Returns whether a session can execute a command without drawing on its parent.</summary>
    public bool Covers(SessionState? state, ISessionMessage command) =>
        !Draws(state) || GetDemands(state!, command).Sum(demand => (decimal)demand) <= Subtract(Covered, GetUsed(state!));

    /// <summary>Returns the state against which to decide a command, with a budget that ends where the parent's cover ends.</summary>
    public SessionState? Limit(SessionState? state, ISessionMessage command) => Covers(state, command) ? state : Cap(state!);

    /// <summary>Returns a meter's allowance, which is exhausted once the parent cannot cover the reported costs.</summary>
    public MeterAllowance GetAllowance(SessionState state, string meterId) =>
        (Draws(state) && Revision >= 0 && GetUsed(state) > Covered ? Cap(state) : state).GetAllowance(meterId);

    /// <summary>Returns whether the parent must be told of a release, a refund or an outside cost.</summary>
    public bool IsOutdated(SessionState? state) => Draws(state) && GetUsed(state!) != Expected;

    /// <summary>Creates the request that covers some commands and returns any surplus. Send it only after <paramref name="state"/> is persisted.</summary>
    public (SessionFunding Next, SessionCommands.Draw Request) Request(SessionState state, IEnumerable<ISessionMessage> commands)
    {
        var used = GetUsed(state);
        var task = state.Begun.Id.Value["ses_".Length..];
        var demands = commands.SelectMany(command => GetDemands(state, command)).ToArray();
        return (this with { Covered = Math.Min(Covered, used), Expected = used }, new(state.Begun.Parent!.Value, task, Revision, used, demands));
    }

    /// <summary>Applies the parent's reply to the latest request.</summary>
    public SessionFunding OnDrawn(Drawn drawn) => new(drawn.Amount.MicroUnits, drawn.Revision, Math.Max(drawn.Amount.MicroUnits, Expected ?? 0));

    private SessionState Cap(SessionState state) => state with { Cap = new Amount(Covered, state.Begun.Max.Currency) };

    // An ended session keeps its cover, from which the task's settlement pays.
    private static bool Draws(SessionState? state) => state is { Begun.Parent: not null, Ended: null };

    private static ulong GetUsed(SessionState state) => (state.Spent + state.Reserved).MicroUnits;

    private static ulong Subtract(ulong amount, ulong part) => amount - Math.Min(amount, part);

    private static IEnumerable<ulong> GetDemands(SessionState state, ISessionMessage command) =>
        command switch
        {
            SessionCommands.Reserve reserve when !state.Open.ContainsKey(reserve.ReservationId) => [reserve.Amount.MicroUnits],
            SessionCommands.Check check => [check.EstimatedCost.MicroUnits],
            SessionCommands.ReportUsage usage => [Subtract(usage.Cost.MicroUnits, state.Meters.GetValueOrDefault(usage.MeterId)?.Cost.MicroUnits ?? 0)],
            SessionCommands.Draw draw when state.Open.TryGetValue(draw.ReservationId, out var open) => GetGrowth(draw, open.Amount.MicroUnits),
            _ => [],
        };

    // The parts of a subtask's request that its reservation does not cover yet.
    private static IEnumerable<ulong> GetGrowth(SessionCommands.Draw draw, ulong held)
    {
        foreach (var amount in draw.Demands.Prepend(draw.Used))
        {
            yield return Subtract(amount, held);
            held = Subtract(held, amount);
        }
    }
}
