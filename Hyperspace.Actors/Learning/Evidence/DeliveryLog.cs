using Hyperspace.Actors.Network.Records;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Records;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>The moments at which an agent receives a lesson. The values are stored.</summary>
public static class DeliveryOccasions
{
    /// <summary>The start of a session.</summary>
    public const string Opening = "opening";

    /// <summary>A prompt that matches the lesson.</summary>
    public const string Prompt = "prompt";

    /// <summary>An action that matches the lesson's trigger.</summary>
    public const string Action = "action";

    /// <summary>A failed call.</summary>
    public const string Failure = "failure";

    /// <summary>The agent's own request for lessons or tools.</summary>
    public const string Request = "request";
}

/// <summary>Records each lesson's latest deliveries and what followed them. Nothing leaves this peer. This type is thread-safe.</summary>
public sealed class DeliveryLog(OutcomeLog log, TimeProvider time)
{
    /// <summary>Returns the deliveries of one lesson or of all lessons that a scope may see, oldest first.</summary>
    public IEnumerable<(string LessonId, ObservedEvent Event)> List(string? id, ProjectScope scope) =>
        from history in id is null ? log.List(OutcomeKind.Delivery) : log.Find(OutcomeKind.Delivery, id)
        where scope.Includes(history.Audience)
        from delivery in history.Wire.Events
        orderby delivery.TimeMs
        select (history.Subject, delivery);

    /// <summary>Adds a delivery.</summary>
    internal void Add(string id, ObservedSession session, string occasion) =>
        log.Update(OutcomeKind.Delivery, id, session.Scope.Private, known => known.WithDeliveries([CreateEvent(session, occasion)]));

    /// <summary>Returns the event of a delivery that happens now.</summary>
    internal ObservedEvent CreateEvent(ObservedSession session, string occasion)
    {
        var delivery = session.CreateEvent(time.GetUtcNow());
        delivery.Occasion = occasion;
        return delivery;
    }

    /// <summary>Records that a session met a lesson's error. Returns false unless that is the session's first result after receiving the lesson.</summary>
    /// <remarks>An error after a stopped action does not count against the lesson: if the agent went ahead, the warning was right.</remarks>
    internal bool TryMarkRecurred(string id, ObservedSession session) => TryMark(id, session, OutcomeResult.Failed, FindLatestIfUnjudged);

    /// <summary>Records what became of the latest action that a lesson stopped in a session.</summary>
    internal void MarkAction(string id, ObservedSession session, OutcomeResult result) =>
        TryMark(id, session, result, own => own.FindLast(e => e.Occasion == DeliveryOccasions.Action));

    private static ObservedEvent? FindLatestIfUnjudged(List<ObservedEvent> deliveries)
    {
        var isJudged = deliveries.Exists(delivery => delivery.Result != (int)OutcomeResult.Used);
        return isJudged ? null : deliveries.LastOrDefault();
    }

    private bool TryMark(string id, ObservedSession session, OutcomeResult result, Func<List<ObservedEvent>, ObservedEvent?> choose) =>
        log.Update(OutcomeKind.Delivery, id, session.Scope.Private, known =>
        {
            var chosen = choose([.. known.Wire.Events.Where(e => e.Session == session.Id)]);
            if (chosen is null)
            {
                return known;
            }

            var marked = new ObservedEvent(chosen) { Result = (int)result };
            return known.With(known.Wire.Events.Select(delivery => ReferenceEquals(delivery, chosen) ? marked : delivery));
        });
}
