using Hyperspace.Actors.Matrix.Search;
using Hyperspace.Actors.Search;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Matrix;

namespace Hyperspace.Actors.Matrix;

/// <summary>Validates requests to the matrix.</summary>
internal static class MatrixValidation
{
    /// <summary>The maximum number of hits that a search can request.</summary>
    public const int MaxLimit = 100;

    /// <summary>Validates a search. Returns the refusal, or null if the search is valid.</summary>
    public static Refusal? Validate(MatrixCommands.Search search) =>
        search switch
        {
            { Limit: < 1 or > MaxLimit } => new Refusal(ErrorCodes.InvalidParams, $"Invalid limit: expected 1 to {MaxLimit}."),
            _ when string.IsNullOrWhiteSpace(search.Query) || search.Query.Length > MatrixRecords.MaxQueryLength => new Refusal(
                ErrorCodes.InvalidParams,
                $"Invalid query: expected a task description of 1 to {MatrixRecords.MaxQueryLength} characters."
            ),
            _ when search.Types.Any(t => t is not ("tool" or "skill" or "agent")) => new Refusal(
                ErrorCodes.InvalidParams,
                "Invalid types: each entry must be \"tool\", \"skill\" or \"agent\"."
            ),
            _ => null,
        };

    /// <summary>Validates a local report (vote) that a capability succeeded or failed. Returns the refusal, or null if the vote is valid.</summary>
    /// <param name="vote">The vote, with its query already redacted, because the matrix learns from the redacted query.</param>
    public static Refusal? Validate(MatrixCommands.Feedback vote) =>
        vote switch
        {
            { Vote: not (1 or -1) } => new Refusal(ErrorCodes.InvalidParams, "Invalid vote: expected 1 or -1."),
            _ when !MatrixRecords.IsCapabilityId(vote.Id) => new Refusal(
                ErrorCodes.InvalidParams,
                "Invalid id: expected a capability id returned by matrix.search."
            ),
            _ when !CanLearn(vote.Id, vote.Query) => new Refusal(
                ErrorCodes.InvalidParams,
                $"Invalid query: expected the original search text, with at least one searchable word and at most {MatrixRecords.MaxQueryLength} characters."
            ),
            _ => null,
        };

    /// <summary>
    /// Returns whether a success or failure can be recorded for a capability and query. The capability id must be valid. The query must be within the length
    /// limit and contain a searchable word.
    /// </summary>
    public static bool CanLearn(string capability, string query) =>
        MatrixRecords.IsCapabilityId(capability) && query.Length <= MatrixRecords.MaxQueryLength && SearchTokenizer.GetStems(query).Any();
}
