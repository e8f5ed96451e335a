using System.Text.Json.Nodes;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>A row's rating on the Review page, as the results file would hold it.</summary>
/// <param name="Attempt">The rated attempt.</param>
/// <param name="Review">The review.</param>
/// <param name="RatedAt">The time of the row's latest rating.</param>
internal sealed record BrowserReview(Attempt Attempt, Review Review, DateTimeOffset RatedAt);

/// <summary>Reads the ratings that reviewers gave a table's rows on the Review page.</summary>
internal sealed class BrowserReviews(ApiClient api, BatchJournal journal)
{
    private const string Wrong = "wrong";

    // The page shows an answer without its credentials, and only the start of a long one.
    private static readonly string[] Omissions = ["[redacted:", "[truncated:"];

    /// <summary>Returns the reviews of the rows that were rated since the table last read them.</summary>
    public async Task<List<BrowserReview>> ListNewAsync(string taskType, CancellationToken cancellationToken)
    {
        // An earlier command may have used another task type.
        var type = journal.Setups.Values.DistinctBy(setup => setup.Basis).Count() > 1 ? null : taskType;
        List<BrowserReview> found = [];
        for (var request = new RunsExport(type, Reviewed: true); request is not null; )
        {
            var page = await api.CallAsync(request, cancellationToken);
            found.AddRange(page.Runs.Select(Read).OfType<BrowserReview>());
            request = page.Next is null ? null : request with { Cursor = page.Next };
        }

        return found;
    }

    private BrowserReview? Read(RunCase run)
    {
        if (run is not { TaskId: { } taskId, Reviews: [_, ..] ratings } || journal.FindAttempt(taskId) is not { Answer: not null } attempt)
        {
            return null;
        }

        // One reviewer's acceptance must not hide another's correction.
        var chosen = ratings.MaxBy(rating => (rating.Correction is not null, rating.Reward < Review.Neutral, rating.Reward > Review.Neutral, rating.At))!;
        var ratedAt = ratings.Max(rating => rating.At);
        var review = ToReview(chosen, attempt, run.Answer);

        // A withdrawn rating removes only the review that it had brought.
        return ratedAt <= attempt.ImportedAt || (review == Review.None && !attempt.IsImported) ? null : new(attempt, review, ratedAt);
    }

    private Review ToReview(Client.Api.RunFeedback rating, Attempt attempt, string shown)
    {
        if (rating.Correction is not { } text)
        {
            return rating.Reward switch
            {
                > Review.Neutral => new(null, Review.Accepted),
                < Review.Neutral => new(null, Wrong),
                _ => Review.None,
            };
        }

        // Only a rating that fails the answer replaces it.
        var parts = CorrectionParts.Parse(text);
        parts = rating.Reward < Review.Neutral || parts.Answer.Length == 0 ? parts : new("", text);
        var original = StrictJson.ParseNode(attempt.Answer!);
        var answer = parts.Answer.Length == 0 ? original : Apply(parts.Answer, original, shown, journal.Setups[attempt.Setup].Members);
        if (answer is null || Array.Exists(Omissions, mark => JsonText.ToCell(answer).Contains(mark) && !JsonText.ToCell(original).Contains(mark)))
        {
            return new(null, text.Trim());
        }

        var review = new Review(JsonNode.DeepEquals(answer, original) ? null : answer.ToJsonString(JsonText.Plain), parts.Remark.Trim());
        return review == Review.None ? new(null, Wrong) : review;
    }

    /// <summary>Returns the answer with a reviewer's changes, or null if the text cannot be one.</summary>
    private static JsonNode? Apply(string text, JsonNode? original, string shown, string[] members)
    {
        if (members.Length == 0)
        {
            return ReviewForm.ToValue(text.Trim(), original, isMember: false);
        }

        if (ReviewForm.ParseJson(text) is not JsonObject corrected)
        {
            return null;
        }

        var before = ReviewForm.ParseJson(shown) as JsonObject;
        var answer = original?.DeepClone() as JsonObject ?? [];
        foreach (var member in members.Where(member => !JsonNode.DeepEquals(corrected[member], before?[member])))
        {
            answer[member] = corrected[member]?.DeepClone();
        }

        return answer;
    }
}
