using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Models.Chat;
using Hyperspace.Host.Cli.Common;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>Attempts and judges tasks. A model or a command answers, and a check or the expected answer judges.</summary>
/// <param name="SystemPrompt">The agent's own instructions, which may be empty.</param>
/// <param name="Model">The model, or null if a command answers.</param>
/// <param name="Commands">The user's commands, or null if there are none.</param>
internal sealed record PracticeSolver(string SystemPrompt, PracticeModel? Model, PracticeAgent? Commands)
{
    /// <summary>Returns all text of an attempt. The lessons follow the agent's instructions, as they do in the middleware.</summary>
    public string GetPrompt(string lessons, string task = "") => string.Join("\n\n", new[] { SystemPrompt, lessons, task }.Where(part => part.Length > 0));

    public async Task<AgentResult> SolveAsync(PracticeTask task, string lessons, CancellationToken cancellationToken)
    {
        if (Model is null)
        {
            return Judge(task, await Commands!.RunAsync(GetPrompt(lessons, task.Text), task, cancellationToken));
        }

        var completion = await Model.CompleteAsync(GetPrompt(lessons), task.Text, maxTokens: null, cancellationToken);
        if (completion.Fault is { } fault)
        {
            Print.Notices($"Line {task.Line} is not scored. {fault.Describe()}");
            return new("", Passed: null, "");
        }

        var answer = Truncation.ToLength(completion.Text, PracticeTask.MaxLength);
        return Judge(task, Commands is null ? new(answer, Passed: null, "") : await Commands.RunAsync(answer, task, cancellationToken));
    }

    /// <summary>Sends a prompt that is no task, such as a reflection.</summary>
    public async Task<Completion> AskAsync(string prompt, int? maxTokens, CancellationToken cancellationToken) =>
        Model is null
            ? new((await Commands!.RunAsync(prompt, task: null, cancellationToken)).Answer)
            : await Model.CompleteAsync("", prompt, maxTokens, cancellationToken);

    private AgentResult Judge(PracticeTask task, AgentResult result) =>
        result with
        {
            Passed = Commands?.Check is null ? task.Accepts(result.Answer) : result.Passed,
            Feedback = result.Feedback.Length > 0 ? result.Feedback : task.Expected ?? "",
        };
}
