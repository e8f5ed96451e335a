using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Actors.Matrix;

/// <summary>Validates requests to the matrix.</summary>
internal static class MatrixValidation
{
    /// <summary>The maximum number of hits that a search can request.</summary>
    public const int MaxLimit = 100;

    /// <summary>Validates a search. Returns the refusal, or null if the search is valid.</summary>
    public static Refusal? Validate(MatrixCommands.Search search)
    {
        if (search.Limit is < 1 or > MaxLimit)
        {
            return Invalid($"Invalid limit: expected 1 to {MaxLimit}.");
        }

        if (string.IsNullOrWhiteSpace(search.Query) || search.Query.Length > MatrixRecords.MaxQueryLength)
        {
            return Invalid($"Invalid query: expected a task description of 1 to {MatrixRecords.MaxQueryLength} characters.");
        }

        if (search.Types.Any(type => type is not ("tool" or "skill" or "agent")))
        {
            return Invalid("Invalid types: each entry must be \"tool\", \"skill\" or \"agent\".");
        }

        return null;
    }

    /// <summary>Validates a local report (vote) that a capability succeeded or failed. Returns the refusal, or null if the vote is valid.</summary>
    /// <param name="vote">The vote, with its query already redacted, because the matrix learns from the redacted query.</param>
    public static Refusal? Validate(MatrixCommands.Feedback vote)
    {
        if (vote.Vote is not (1 or -1))
        {
            return Invalid("Invalid vote: expected 1 or -1.");
        }

        if (!MatrixRecords.IsCapabilityId(vote.Id))
        {
            return Invalid("Invalid id: expected a capability id returned by matrix.search.");
        }

        if (!CanLearn(vote.Id, vote.Query))
        {
            return Invalid(
                $"Invalid query: expected the original search text, with at least one searchable word and at most {MatrixRecords.MaxQueryLength} characters."
            );
        }

        return null;
    }

    /// <summary>
    /// Returns whether a success or failure can be recorded for a capability and query. The capability id must be valid. The query must be within the length
    /// limit and contain a searchable word.
    /// </summary>
    public static bool CanLearn(string capability, string query) =>
        MatrixRecords.IsCapabilityId(capability) && query.Length <= MatrixRecords.MaxQueryLength && SearchTokenizer.GetStems(query).Any();

    private static Refusal Invalid(string message) => new(ErrorCodes.InvalidParams, message);
}
