using System.Text.RegularExpressions;
using Hyperspace.Actors.Learning.Evidence;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Records the outcome of a call to a network tool, and selects the lessons and the alternative tool that accompany its result.</summary>
/// <param name="caller">The calling agent.</param>
/// <param name="run">The run that the call belongs to.</param>
/// <param name="toolId">The ID of the called tool.</param>
internal sealed partial class CallAdvice(AgentCaller caller, AgentRun run, string toolId)
{
    private const int MaxQueryLength = 1024;

    // A tool that shares only a word or two with the failed tool does a different job, and calling it would be a second mistake.
    private const double MinAlternativeScore = 0.5;

    /// <summary>
    /// Records a successful call. Returns the warnings about the tool that have not been shown in this run, or an empty string. Skips the lookup if no
    /// lesson has changed since the last check.
    /// </summary>
    public async Task<string> ReportSuccessAsync(CancellationToken cancellationToken)
    {
        await RecordAsync(error: null, cancellationToken);
        var version = await caller.Lessons.GetVersionAsync(cancellationToken);
        if (run.GetCheckedVersion(toolId) == version)
        {
            return "";
        }

        var writer = new AdviceWriter(caller, run);
        await writer.LoadAsync([toolId], [], cancellationToken);
        var warnings = writer
            .Lessons.Where(lesson => lesson.WarnsAbout(toolId) && lesson.Item.Lesson is { Generated: false })
            .Where(lesson => !run.WasShown(lesson.Item.Id))
            .ToList();
        writer.WriteLessons("Check this result against these lessons about the tool:", warnings);
        run.SetCheckedVersion(toolId, version);
        return writer.Complete();
    }

    /// <summary>
    /// Records a failed call. Returns the lessons about the tool and the error, and the best alternative tool, or an empty string if there is no advice.
    /// </summary>
    public async Task<string> ReportFailureAsync(string error, CancellationToken cancellationToken)
    {
        var name = new Contracts.Tools.ToolId(toolId).GetName();
        var message = error.Replace($"{ErrorCodes.ToolFailed}: ", "", StringComparison.Ordinal);

        // A stranger's error text is never stored.
        var signature = caller.Directory.IsStrangerTool(toolId) ? null : ErrorSignature.From($"{name}: {message}");
        await RecordAsync(signature, cancellationToken);

        var search = run.GetSearch(toolId);
        var writer = new AdviceWriter(caller, run, search?.MaxPrice);
        await WriteFailureLessonsAsync(writer, name, message, cancellationToken);
        await WriteAlternativeAsync(writer, name, cancellationToken);
        return writer.Complete();
    }

    private async Task WriteFailureLessonsAsync(AdviceWriter writer, string name, string message, CancellationToken cancellationToken)
    {
        // A short error needs the tool's name to match, and the peer's own words would dilute it.
        var nameWords = name.Replace('.', ' ').Replace('_', ' ');
        var cause = message.Replace("The endpoint returned ", "", StringComparison.Ordinal);
        var matches = await caller.Lessons.SearchAsync($"{nameWords}: {cause}", RecallModes.Failure, cancellationToken);
        if (matches.Count == 0 && HttpStatus().Match(message) is { Success: true } status)
        {
            matches = await caller.Lessons.FindByStatusAsync(toolId, status.Value, cancellationToken);
        }

        await writer.LoadAsync([toolId], matches, cancellationToken);
        var about = writer.Lessons.Where(lesson => lesson.Tools.Contains(toolId));
        writer.WriteLessons("Lessons about this tool or error:", about.Union(matches));
    }

    private async Task WriteAlternativeAsync(AdviceWriter writer, string name, CancellationToken cancellationToken)
    {
        // The agent's own search is left out: it may cover several tasks, and would then suggest a tool for another task.
        var query = Truncation.ToBytes($"{name} {caller.Tools.Find(toolId, caller.Scope)?.Definition.Description}", MaxQueryLength);
        var similar = caller.Tools.SearchTrusted(query, MinAlternativeScore, caller.Scope).Select(tool => tool.Id.Value);
        if (similar.FirstOrDefault(id => id != toolId && writer.MaySuggest(id)) is { } best && writer.Quote(best) is { } alternative)
        {
            await writer.LoadAsync([best], [], cancellationToken);
            writer.Write("Next best tool, if correcting the call does not help:");
            writer.WriteTool(alternative);
        }
    }

    private Task RecordAsync(ErrorSignature? error, CancellationToken cancellationToken) =>
        caller.Lessons.Outcomes.RecordCallAsync(new(caller.Scope, run.TaskId.ToString(), IsTask: true), error, cancellationToken);

    [GeneratedRegex(@"\b[45]\d\d\b")]
    private static partial Regex HttpStatus();
}
