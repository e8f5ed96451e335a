using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>Describes the readers of a call's result to its provider, whose agent could otherwise repeat a circle's lessons to them.</summary>
internal static class ResultAudience
{
    /// <summary>Returns the limits of a caller, or null if it has none that concern the provider. Only a member learns a circle and its task types.</summary>
    public static ResultReaders? Describe(WorkCaller caller, string provider, IPeerDirectory directory)
    {
        var common = directory.Circles.Where(circle => circle.Members.Contains(provider)).Select(circle => circle.Audience).ToList();
        var readable = common.FindAll(circle => directory.IsInAudience(caller.Peer, circle) && (caller.Audience ?? circle) == circle);
        if (common.Count == 0 || (readable.Count == common.Count && caller.TaskTypes is null))
        {
            return null;
        }

        if (readable is not [var first, ..] || caller.TaskTypes == "")
        {
            return new();
        }

        return new() { Circle = first.CircleId, TaskTypes = { caller.TaskTypes?.Split(',') ?? [] } };
    }
}
