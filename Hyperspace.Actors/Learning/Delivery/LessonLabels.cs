using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>The remarks that accompany a lesson.</summary>
public static class LessonLabels
{
    /// <summary>The label of a lesson that arrived through a subscription.</summary>
    public const string Subscribed = "from an outside publisher";

    /// <summary>Returns the caveat that every reader must see with a lesson, or null if there is none.</summary>
    public static string? Get(LessonInfo lesson) =>
        lesson switch
        {
            { Origin: >= TextOrigin.Stranger } => "unapproved: written after reading a stranger's text",
            { Origin: TextOrigin.Web } => "unapproved: written after reading a web page",
            { IsSubscribed: true } => Subscribed,
            { IsGenerated: true } => "derived from runs",
            _ => null,
        };

    /// <summary>Returns a sentence that says which actions a lesson stops, or why it stops nothing.</summary>
    public static string DescribeStops(LessonInfo lesson)
    {
        var actions = string.Join(", or ", lesson.Before.Select(TriggerRules.Describe));
        var caveats = DeliveryRule.GetCaveats(lesson, scope: null);
        return lesson switch
        {
            { Before.Count: 0 } => "It is advice, and stops nothing, because it has no trigger.",
            { IsGenerated: true } => $"It stops nothing, because it was derived from runs. It is advice about {actions}.",
            _ when (caveats & (Caveats.Held | Caveats.Web)) != 0 => $"It stops nothing until a person approves it. Its trigger is {actions}.",
            _ when !lesson.IsDelivered || lesson.Stage.Has(StageReasons.Disputed) =>
                $"It stops nothing, because it is out of use or rated wrong. Its trigger is {actions}.",
            _ when caveats.HasFlag(Caveats.Overridden) =>
                $"It stops nothing until a person confirms it, because agents mostly overrode it. It is advice after {actions}.",
            _ => $"It stops an agent once before {actions}.",
        };
    }
}
