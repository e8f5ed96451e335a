using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Matrix;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Matrix.Remote;

/// <summary>Converts searches and hits to and from their wire format.</summary>
internal static class RemoteHits
{
    private const int MaxTagLength = 128;

    /// <summary>Returns the request for a search, redacted for its audience.</summary>
    public static MatrixSearchRequest ToRequest(MatrixCommands.Search search, Audience audience) =>
        new()
        {
            Query = Redactor.Apply(search.Query, audience),
            Circle = audience.CircleId ?? "",
            Types_ = { search.Types },
            Limit = (uint)Math.Min(search.Limit, RemoteSearchLimits.MaxHits),
        };

    /// <summary>Returns the wire form of a hit.</summary>
    public static MatrixSearchHit ToWire(MatrixHit hit) =>
        new()
        {
            Id = hit.Capability.Id,
            Type = hit.Capability.Type,
            Description = UntrustedText.ToLine(hit.Capability.Description, RemoteSearchLimits.MaxDescriptionLength),
            Tags = { hit.Capability.Tags.Take(RemoteSearchLimits.MaxTags) },
            Score = hit.Score,
        };

    /// <summary>Validates and cleans received hits, and returns the best. Malformed hits and those of blocked providers are dropped.</summary>
    public static IReadOnlyList<MatrixHit> Read(
        IEnumerable<MatrixSearchHit> hits,
        MatrixCommands.Search search,
        MatrixSource source,
        IPeerDirectory directory
    ) =>
        [
            .. hits.Where(hit =>
                    MatrixRecords.IsCapabilityId(hit.Id)
                    && hit.Id.All(c => char.IsAsciiLetterOrDigit(c) || c is '/' or '_' or '.' or '-')
                    && hit is { Type: "tool" or "skill" or "agent", Score: >= 0 and <= 1 }
                    && (search.Types.Count == 0 || search.Types.Contains(hit.Type))
                )
                .Select(hit => Read(hit, source, directory))
                .Where(hit => hit.Relation != PeerRelation.Blocked)
                .OrderBy(hit => hit.Relation == PeerRelation.Stranger)
                .ThenByDescending(hit => hit.Score)
                .DistinctBy(hit => hit.Capability.Id)
                .Take(Math.Min(search.Limit, RemoteSearchLimits.MaxHits)),
        ];

    private static MatrixHit Read(MatrixSearchHit hit, MatrixSource source, IPeerDirectory directory)
    {
        var path = hit.Id.Split('/');
        var description = UntrustedText.ToLine(hit.Description, RemoteSearchLimits.MaxDescriptionLength);
        string[] tags = [.. hit.Tags.Take(RemoteSearchLimits.MaxTags).Select(tag => UntrustedText.ToLine(tag, MaxTagLength))];
        var relation = directory.GetRelation(path[0]);
        var isFromApi = source == MatrixSource.Api;
        var why = isFromApi ? "Found by the search API." : "Found by a circle member.";
        return new MatrixHit(new Capability(hit.Id, hit.Type, path[^1], description, tags, path[0]), hit.Score, why)
        {
            // Hits are not signed, so an API could put its own text under a trusted provider's ID.
            Relation = isFromApi && relation != PeerRelation.Blocked ? PeerRelation.Stranger : relation,
            Source = source,
        };
    }
}
