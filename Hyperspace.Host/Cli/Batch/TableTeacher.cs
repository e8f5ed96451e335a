using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>Rates the tasks whose rows a person has reviewed, and has a model turn the corrections into lessons.</summary>
internal sealed class TableTeacher(ApiClient api, BatchJournal journal, BatchOptions options, BatchReport report, CancellationToken cancellationToken)
{
    private const int MaxListedLessons = 1000;
    private const int MaxIdleRequests = 20;

    // Each rating waits for the disk, and concurrent ones share that wait.
    private const int MaxConcurrentRatings = 16;
    private const string Mismatch = "The correction does not match the schema:";
    private const string Unused = "Your text stays in the file. To teach it, use 'hyperspace lessons add'.";
    private const string OtherInput =
        "The row's input differs from what its task received. Undo that edit, or a sort of only some columns. To change a row, edit the input.";

    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxStandstill = TimeSpan.FromMinutes(3);

    /// <summary>Learns from the reviews, and reports the new lessons. Without a model of the command, the peer finds its own.</summary>
    public async Task LearnAsync(LearningReadCorrections? request, ReviewForm? form, List<BatchRow> rows)
    {
        var known = (await ListLessonsAsync()).Select(lesson => lesson.Id).ToHashSet();
        await ExchangeReviewsAsync(form, rows);
        var hasReviews = journal.Attempts.Any(attempt => attempt is { Review: not null, Obstacle: null });
        if (!hasReviews)
        {
            return;
        }

        using (ProgressIndicator.Start("Learning from the corrections"))
        {
            await (request is null ? AwaitPeerAsync() : ReflectAsync(request));
        }

        var lessons = await ListLessonsAsync();
        report.Lessons.AddRange(lessons.Where(lesson => lesson.Status == "active" && !known.Contains(lesson.Id)).Select(lesson => lesson.Text).Reverse());
        var status = await GetStatusAsync();
        report.Held = status?.Held ?? 0;
        report.Unread = status?.Progress.Unread ?? 0;
        report.Notes.AddRange(report.Unread > 0 && report.Notes.Count == 0 ? [status!.Progress.Summary.Split('\n')[^1]] : []);
    }

    /// <summary>Takes the answers that the results no longer show out of the Review page's queue.</summary>
    public async Task DismissReplacedAsync(List<BatchRow> rows)
    {
        var shown = rows.Select(row => row.Shown?.Number).ToHashSet();
        var replaced = journal.Attempts.Where(attempt => attempt is { Answer: not null, Review: null, IsDismissed: false } && !shown.Contains(attempt.Number));
        await RateAllAsync(replaced.Select(attempt => (attempt with { IsDismissed = true }, Review.None)));
    }

    /// <summary>Sends reviews concurrently, and records each in the journal once the peer has it.</summary>
    private Task RateAllAsync(IEnumerable<(Attempt Attempt, Review Review)> reviews)
    {
        var limits = new ParallelOptions { MaxDegreeOfParallelism = MaxConcurrentRatings, CancellationToken = cancellationToken };
        return Parallel.ForEachAsync(reviews.ToList(), limits, async (item, _) => journal.Save(await RateAsync(item.Attempt, item.Review)));
    }

    /// <summary>Sends the reviews that are new in the form, and takes over those that are new on the Review page.</summary>
    private async Task ExchangeReviewsAsync(ReviewForm? form, List<BatchRow> rows)
    {
        using var progress = ProgressIndicator.Start("Reading the reviews");
        var editedLines = form is null ? [] : await RateAsync(form, rows);
        var keys = rows.Select(row => row.Key).ToHashSet();
        foreach (var (attempt, review, ratedAt) in await new BrowserReviews(api, journal, options.Schema).ListNewAsync(options.TaskType, cancellationToken))
        {
            var seen = attempt with { ImportedAt = ratedAt };
            var isSame = review == (attempt.Review ?? Review.None);
            if (!keys.Contains(attempt.Row))
            {
                report.Notes.Add($"{attempt.TaskId} was reviewed in the browser, but its row has changed or left the table. The review only teaches.");
            }
            else if (!isSame && editedLines.TryGetValue(attempt.Number, out var line))
            {
                report.Conflicts.Add(line);
            }
            else if (!isSame)
            {
                seen = await ImportAsync(seen, review);
            }

            journal.Save(seen);
        }
    }

    /// <summary>Sends each review that has changed since the form was last read. Returns the lines of those reviews, by their attempts' numbers.</summary>
    private async Task<Dictionary<int, int>> RateAsync(ReviewForm form, List<BatchRow> rows)
    {
        Dictionary<int, int> editedLines = [];
        Dictionary<int, int> lines = [];
        List<(Attempt, Review)> changed = [];
        var inputs = rows.ToDictionary(row => row.Key);
        var edits = form.Rows.Select(row => (row.Line, row.Attempt, Edit: ReadEdit(form, row, inputs))).Where(row => row.Edit is not null);
        foreach (var copies in edits.GroupBy(row => row.Attempt!.Number))
        {
            var reviewed = copies.Where(row => row.Edit!.Review != Review.None).DistinctBy(row => row.Edit!.Review).ToList();
            if (reviewed.Count > 1)
            {
                reviewed.ForEach(row => report.AddObstacle(row.Line, "Copies of one row have different reviews. Keep one of them."));
                continue;
            }

            var (line, attempt, edit) = reviewed is [var only] ? only : copies.First();
            var isResolved = attempt!.Obstacle?.StartsWith(Mismatch, StringComparison.Ordinal) == true && FindObstacle(attempt, edit!.Review) is null;
            if (edit!.Review != (attempt.Review ?? Review.None) || isResolved)
            {
                changed.Add((attempt with { IsImported = false, Replaced = null, Overruled = null }, edit.Review));
                editedLines[attempt.Number] = line;
            }

            lines[attempt.Number] = line;
        }

        await RateAllAsync(changed);
        foreach (var (number, line) in lines)
        {
            if (journal.Attempts[number].Obstacle is { } obstacle)
            {
                report.AddObstacle(line, obstacle);
            }
        }

        return editedLines;
    }

    private async Task<Attempt> ImportAsync(Attempt attempt, Review review)
    {
        // The table's own rating would count as a second reviewer who disagrees, so it stands only while the browser has none.
        var own = attempt.IsImported ? attempt.Overruled : attempt.Review;
        if (own is not null)
        {
            await RateAsync(attempt, review == Review.None ? own : Review.None);
        }

        report.Imported++;
        var shown = review == Review.None ? own : review;
        var replaced = attempt.Replaced ?? attempt.Review ?? Review.None;
        return attempt with { Review = shown, Obstacle = null, IsImported = true, Replaced = replaced, Overruled = own };
    }

    private static (double Reward, object? Correction) ToRating(Review review)
    {
        var remark = Review.IsAcceptance(review.Remark) ? "" : review.Remark;
        var answer = review.Answer is null or Review.Cleared ? null : StrictJson.ParseNode(review.Answer);
        return (answer, remark) switch
        {
            (null, "") => (1, null),
            (null, _) => (Review.Neutral, remark),
            (_, "") => (0, Values.ToElement(answer)),
            _ => (0, new CorrectionParts(JsonText.ToCell(answer), remark).ToString()),
        };
    }

    /// <summary>Returns a row's edit, or null if the row is outdated or cannot be read as a review.</summary>
    private Edit? ReadEdit(ReviewForm form, FormRow row, Dictionary<string, BatchRow> inputs)
    {
        if (row.Attempt is not { } attempt)
        {
            report.AddObstacle(row.Line, "The row has no task ID of this table, and is left as it is. To have a new row answered, add it to the input.");
            return null;
        }

        var edit = form.Read(row, attempt);
        if (attempt.Outdates(edit.Review))
        {
            return null;
        }

        var isNew = edit.Review != (attempt.Review ?? Review.None);
        if (isNew && inputs.TryGetValue(attempt.Row, out var input) && !form.ShowsInput(row, attempt, input))
        {
            report.AddObstacle(row.Line, OtherInput);
            return null;
        }

        report.Rewritten += edit.IsRewritten && edit.Review == Review.None ? 1 : 0;
        return edit;
    }

    private string? FindObstacle(Attempt attempt, Review review) =>
        review switch
        {
            _ when review == Review.None => null,
            _ when attempt.Answer is null => $"The row has no answer of a worker to correct. {Unused}",
            { Answer: Review.Cleared } => review.Remark.Length > 0 && !Review.IsAcceptance(review.Remark)
                ? null
                : "The answer was emptied. Type the right one, or a remark.",
            { Answer: { } answer } when options.Schema?.FindMismatch(attempt.Answer) is null && options.Schema?.FindMismatch(answer) is { } mismatch =>
                $"{Mismatch} {mismatch} Change either of them.",
            _ => null,
        };

    private async Task<Attempt> RateAsync(Attempt attempt, Review review)
    {
        var reviewed = attempt with { Review = review == Review.None ? null : review, Obstacle = FindObstacle(attempt, review) };
        if (attempt.Answer is null || reviewed.Obstacle is not null)
        {
            return reviewed;
        }

        // A coding agent may rate a task, but not as a reviewer.
        var rater = ApiClient.User == CallerKind.CodingAgent ? "user" : "reviewer";
        var (reward, correction) = ToRating(review);
        try
        {
            if (review == Review.None)
            {
                await api.CallAsync(new LearningFeedback(attempt.TaskId, Review.Neutral, By: rater, Withdraw: true), cancellationToken);
                return reviewed;
            }

            await api.CallAsync(new RecursiveRate(attempt.TaskId, reward, Correction: correction, By: rater), cancellationToken);
            report.CountReview(reward == 0, correction is not null, reward == 1);
            return reviewed;
        }
        catch (CommandException e) when (e.Code is ErrorCodes.NotFound or ErrorCodes.TooLarge or ErrorCodes.InvalidParams)
        {
            var cause = e.Code == ErrorCodes.NotFound ? "The row's task has expired, or ran on another peer." : e.Message;
            return reviewed with { Obstacle = review == Review.None ? null : $"{cause} {Unused}" };
        }
    }

    private async Task ReflectAsync(LearningReadCorrections request)
    {
        var unread = long.MaxValue;
        for (var idle = 0; idle < MaxIdleRequests; )
        {
            var step = await api.CallAsync(request with { Retry = unread == long.MaxValue }, cancellationToken);
            report.Notes.AddRange(step.Rejected.Except(report.Notes).ToList());
            if (step.Error is { } error)
            {
                report.Notes.Add($"The model could not read the corrections. {BatchReport.Explain(error)}");
            }

            if (step is { Status: "done" } or { Error: not null })
            {
                return;
            }

            if (step.Status == "busy")
            {
                await Task.Delay(PollInterval, RealTime.Clock, cancellationToken);
                continue;
            }

            // An audit or a count of accepted answers reads no correction.
            var left = (await GetStatusAsync())?.Progress.Unread ?? 0;
            idle = left < unread ? 0 : idle + 1;
            unread = left;
        }
    }

    private async Task AwaitPeerAsync()
    {
        var unread = long.MaxValue;
        var changedAt = RealTime.Clock.GetTimestamp();
        while (await GetStatusAsync() is { Progress: { Unread: > 0, IsDue: true } progress } && RealTime.Clock.GetElapsedTime(changedAt) < MaxStandstill)
        {
            changedAt = progress.Unread < unread ? RealTime.Clock.GetTimestamp() : changedAt;
            unread = progress.Unread;
            await Task.Delay(PollInterval, RealTime.Clock, cancellationToken);
        }
    }

    private async Task<PlaybookStatus?> GetStatusAsync() =>
        (await api.CallAsync(new PlaybookList(options.TaskType), cancellationToken)).Playbooks?.FirstOrDefault();

    private async Task<IReadOnlyList<Lesson>> ListLessonsAsync() =>
        (await api.CallAsync(new LessonsList(options.TaskType, Status: "active", Limit: MaxListedLessons), cancellationToken)).Lessons;
}
