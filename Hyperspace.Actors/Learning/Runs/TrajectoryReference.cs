using Hyperspace.Actors.Learning.Privacy;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Identifies the run that a reflection refers to.</summary>
internal static class TrajectoryReference
{
    /// <summary>Returns the ID in a description of a run: the ID itself, or JSON with a <c>runId</c> or <c>trajectoryId</c>. Otherwise null.</summary>
    public static string? FindId(string? execution)
    {
        var fields = RunValues.Read(execution).Where(field => field.Path is "runId" or "trajectoryId").Select(field => field.Value);
        return fields
            .Prepend(execution)
            .FirstOrDefault(text => text is { Length: >= 32 and <= 64 } && text.All(c => char.IsAsciiLetterOrDigit(c) || c is '-' or '_'));
    }
}
