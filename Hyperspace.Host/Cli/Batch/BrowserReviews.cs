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
internal sealed class BrowserReviews(ApiClient api, BatchJournal journal, AnswerSchema? schema)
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

        var ratedAt = ratings.Max(rating => rating.At);
        if (ratedAt <= attempt.ImportedAt)
        {
            return null;
        }

        // A withdrawn rating removes only the review that it had brought.
        var review = Combine([.. ratings.OrderByDescending(rating => rating.At).Select(rating => ToReview(rating, attempt, run.Answer))]);
        return review == Review.None && !attempt.IsImported ? null : new(attempt, review, ratedAt);
    }

    /// <summary>Returns the newest corrected answer with every reviewer's words. An acceptance counts only if nobody objects.</summary>
    private static Review Combine(List<Review> reviews)
    {
        var answers = reviews.Select(review => review.Answer).OfType<string>().Distinct().ToList();
        var others = answers.Skip(1).Select(answer => $"Another reviewer's answer: {JsonText.ToCell(StrictJson.ParseNode(answer))}");
        var remarks = reviews.Select(review => review.Remark).Distinct().ToList();
        var words = string.Join(" | ", remarks.Except(["", Wrong, Review.Accepted]).Concat(others));
        if (answers.Count > 0 || words.Length > 0)
        {
            return new(answers.FirstOrDefault(), words);
        }

        return new(null, Array.Find([Wrong, Review.Accepted], remarks.Contains) ?? "");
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
        var isFailed = rating.Reward < Review.Neutral;
        var parts = CorrectionParts.Parse(text);
        parts = isFailed || parts.Answer.Length == 0 ? parts : new("", text);
        var original = StrictJson.ParseNode(attempt.Answer!);
        var answer = parts.Answer.Length == 0 ? original : Apply(parts.Answer, original, shown, journal.Setups[attempt.Setup].Members);
        if (answer is null || !CanReplace(original, answer))
        {
            return new(null, text.Trim());
        }

        var remark = isFailed && Review.IsAcceptance(parts.Remark.Trim()) ? "" : parts.Remark.Trim();
        var review = new Review(JsonNode.DeepEquals(answer, original) ? null : answer.ToJsonString(JsonText.Plain), remark);
        return review == Review.None ? new(null, Wrong) : review;
    }

    private bool CanReplace(JsonNode? original, JsonNode answer) =>
        !Array.Exists(Omissions, mark => JsonText.ToCell(answer).Contains(mark) && !JsonText.ToCell(original).Contains(mark))
        && (Matches(answer) || !Matches(original));

    private bool Matches(JsonNode? answer) => schema?.FindMismatch(answer?.ToJsonString() ?? "null") is null;

    /// <summary>Returns the answer with a reviewer's changes, or null if the text cannot be one.</summary>
    private JsonNode? Apply(string text, JsonNode? original, string shown, string[] members)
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
            // The page does not know the type of an empty field, so it sends digits as a number.
            answer[member] = JsonText.ToCell(corrected[member]);
            var allowsText = before?[member] is null && Matches(answer);
            answer[member] = corrected[member]?.DeepClone();
            if (allowsText && !Matches(answer))
            {
                answer[member] = JsonText.ToCell(corrected[member]);
            }
        }

        // A field that has no column must not be dropped.
        var hasOtherField = corrected.Any(field => !members.Contains(field.Key) && !JsonNode.DeepEquals(field.Value, before?[field.Key]));
        return hasOtherField ? null : answer;
    }
}
