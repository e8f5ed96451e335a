using System.Text.Json;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Host.Endpoints.Mcp;

/// <summary>Describes a task to a model: its progress, its question or its result. Text from a stranger is quoted and marked.</summary>
internal static class TaskReport
{
    private const int MaxNameLength = 64;

    /// <summary>Converts a task to a tool result. The task stores its output, so the <c>status</c> tool can return any part of a long result.</summary>
    /// <param name="task">The task.</param>
    /// <param name="directory">The user's trust settings.</param>
    /// <param name="part">The one-based part of a long result to return.</param>
    /// <param name="statesCost">Whether to state the task's cost. A repeated call has none.</param>
    public static CallToolResult ToToolResult(TaskResult task, IPeerDirectory directory, int part = 1, bool statesCost = true)
    {
        var id = $"\"task_id\": \"{task.TaskId}\"";
        if (task.Status == "working")
        {
            var progress = $"Task {task.TaskId} is still running ({GetProgress(task, directory)}). To get the result, call status with {id}.";
            return new CallToolResult { Content = [new TextContentBlock { Text = progress }] };
        }

        var question = task.Status == "input-required" ? task.Questions.OrderBy(open => open.Approval).FirstOrDefault() : null;
        var isError = question is null && task.Status != "completed";
        var parts = new ResultParts(GetBlocks(task, question), HasStranger(task, directory), isError: isError);
        var result = parts.Get(part, next => $"call status with {id} and \"part\": {next}");
        if (part <= 1)
        {
            foreach (var note in GetNotes(task, question, id, directory, statesCost))
            {
                result.Content.Add(new TextContentBlock { Text = note });
            }
        }

        return result;
    }

    /// <summary>Returns the text that instructs a model to ask the user for an approval instead of approving the step itself.</summary>
    public static string DescribeApproval(TaskResult task, OpenQuestion approval)
    {
        var stepOption = task.Questions.Count > 1 ? $" --step {approval.StepId}" : "";
        return "The task is waiting for the user's approval, which you must not give yourself. "
            + $"Ask the user to run 'hyperspace task answer {task.TaskId} yes{stepOption}', or the same command with 'no'. Then call status for the result.";
    }

    /// <summary>Returns the latest progress report of a task. A stranger's report is omitted.</summary>
    public static string GetProgress(TaskResult task, IPeerDirectory directory) =>
        HasStranger(task, directory)
            ? "a stranger is working on it"
            : task.Steps.FirstOrDefault(s => s.Progress is not null)?.Progress ?? "no progress reported yet";

    /// <summary>Returns whether a task may contain a stranger's text. The workers of a nested plan are not listed, so they count as strangers.</summary>
    public static bool HasStranger(TaskResult task, IPeerDirectory directory) =>
        task.Steps.Any(step => step.TaskId is not null) || !GetWorkerPeers(task).All(directory.IsTrusted);

    private static IReadOnlyList<JsonElement> GetBlocks(TaskResult task, OpenQuestion? question)
    {
        if (question is not null)
        {
            return new ResultContent(question.Text, question.Data, []).ToBlocks();
        }

        var output = GetOutput(task);
        if (task.Status == "completed")
        {
            return output.Count > 0 ? output : [ResultContent.CreateText("The task completed without output.")];
        }

        var cause = ErrorText.WithoutApiAdvice(task.Error ?? "it was canceled.");
        return [ResultContent.CreateText($"The task did not complete: {cause}"), .. output];
    }

    private static IEnumerable<string> GetNotes(TaskResult task, OpenQuestion? question, string idArgument, IPeerDirectory directory, bool statesCost)
    {
        if (question is { Approval: true })
        {
            yield return DescribeApproval(task, question);
        }
        else if (question is not null)
        {
            yield return $"The task is waiting for an answer to this question. Call delegate with {idArgument} and the answer as \"task\". "
                + "Ask the user if you do not know it. The agent may charge for each answer.";
        }

        if (task.Error is { } error && error.StartsWith(ErrorCodes.BudgetExceeded, StringComparison.Ordinal))
        {
            yield return "To allow a higher cost, pass max_cost. If status shows too little budget left, only the user can raise it.";
        }

        if (task.Steps.Any(step => step.Worker is not null))
        {
            yield return DescribeSharing(task, directory, statesCost);
        }

        if (task.Redacted is not null)
        {
            yield return task.Redacted;
        }
    }

    // A task that failed can have the output of its finished steps, which were paid for.
    private static IReadOnlyList<JsonElement> GetOutput(TaskResult task)
    {
        var content = task.Output is { ValueKind: JsonValueKind.String } text
            ? new ResultContent(text.GetString()!, null, task.Blocks)
            : new ResultContent(task.Text ?? "", task.Output, task.Blocks);
        return ShownFiles.Convert(content.ToBlocks(), FileRef.FindAll(task.Output?.GetRawText()));
    }

    private static IEnumerable<string> GetWorkerPeers(TaskResult task) =>
        task.Steps.Select(step => step.Worker).OfType<string>().Select(worker => new Contracts.Tools.ToolId(worker).GetProvider()).Distinct();

    private static string DescribeSharing(TaskResult task, IPeerDirectory directory, bool statesCost)
    {
        var workers = GetWorkerPeers(task).Select(peer => UntrustedText.ToLine(directory.GetDisplayName(peer) ?? peer, MaxNameLength));
        var results = task.SharedResults ? "with results" : "without results";
        var run = task.SharedWith is null or PeerDirectoryExtensions.PrivateName
            ? "Nothing else was shared."
            : $"Its text and outcome were shared with '{task.SharedWith}', {results}.";
        var cost = statesCost ? $" and cost {task.Spent} USDC in total" : "";
        return $"The task went to {string.Join(", ", workers)}{cost}. {run}";
    }
}
