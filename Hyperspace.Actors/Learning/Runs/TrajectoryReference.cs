using System.Text.Json;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>Identifies the run that a reflection refers to.</summary>
internal static class TrajectoryReference
{
    /// <summary>
    /// Extracts a run's id from a caller's description of the run. The description can be the id itself or a JSON object with a <c>trajectoryId</c> property.
    /// Returns null for free text.
    /// </summary>
    public static string? FindId(string? execution)
    {
        if (execution is null || TrajectoryRules.IsTrajectoryId(execution))
        {
            return execution;
        }

        try
        {
            using var json = StrictJson.Parse(execution);
            if (json.RootElement.ValueKind != JsonValueKind.Object || !json.RootElement.TryGetProperty("trajectoryId", out var id))
            {
                return null;
            }

            var text = id.ValueKind == JsonValueKind.String ? id.GetString() : null;
            return TrajectoryRules.IsTrajectoryId(text) ? text : null;
        }
        catch (JsonException)
        {
            return null; // An execution may be described in free text.
        }
    }
}
