using System.Text.Json;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Parameters = System.Collections.Generic.Dictionary<string, string>;

namespace Hyperspace.Host.Cli.Demo;

/// <summary>A demo question, and the sentence of the handbook that answers it.</summary>
internal sealed record Question(string Text, string Answer);

/// <summary>One attempt to answer a question, consisting of one session, one tool call and one recorded run.</summary>
internal sealed record Attempt(bool Solved, string Options, decimal Spent);

/// <summary>
/// A demo agent that follows fixed rules instead of using a language model, so any improvement comes from what other peers have shared. It imitates a
/// successful run if its peer has one. Otherwise it calls the tool with default parameters, and retries with the other values that the tool's schema allows.
/// </summary>
internal sealed class DocsAgent(ApiClient api, Tool tool, CancellationToken cancellationToken)
{
    public const string TaskType = "docs-question";
    private const decimal BudgetPerAttempt = 0.01m;

    /// <summary>Attempts each question until it is solved, at most <paramref name="maxAttempts"/> times.</summary>
    public async Task<List<Attempt>> SolveAsync(IEnumerable<Question> questions, int maxAttempts)
    {
        var attempts = new List<Attempt>();
        foreach (var question in questions)
        {
            var context = await api.CallAsync(new LearningContext(TaskType, ToJson(question.Text)), cancellationToken);
            var imitations =
                from run in context.Exemplars
                from step in run.Steps
                where run.Reward == 1 && step.Name == tool.Id && step.Input is not null
                select ReplaceValue(step.Input!.Value, $"{run.Input}", question.Text);
            foreach (var parameters in imitations.Concat(FromSchema(question)).Take(maxAttempts))
            {
                var attempt = await AttemptAsync(question, parameters);
                attempts.Add(attempt);
                if (attempt.Solved)
                {
                    break;
                }
            }
        }

        return attempts;
    }

    private static JsonElement ToJson(object value) => JsonSerializer.SerializeToElement(value);

    private static Parameters ReplaceValue(JsonElement input, string oldValue, string newValue) =>
        input.Deserialize<Parameters>()!.ToDictionary(p => p.Key, p => p.Value == oldValue ? newValue : p.Value);

    private async Task<Attempt> AttemptAsync(Question question, Parameters parameters)
    {
        var session = await api.CallAsync(new StateBegin(BudgetPerAttempt, "docs-agent"), cancellationToken);
        var result = await api.CallAsync(new ToolInvoke(tool.Id, session.Id, ToJson(parameters), tool.Price), cancellationToken);
        var solved = result.Content.Contains(question.Answer, StringComparison.Ordinal);
        var ended = await api.CallAsync(new StateEnd(session.Id), cancellationToken);
        RunStep[] steps = [.. ended.Trace.Select(step => new RunStep(step.Name, Input: step.Input, Cost: step.Cost, Ok: step.Ok))];
        var run = new SelfImprovingRecordTrajectory(TaskType, steps, solved ? 1 : 0, ToJson(question.Text), SessionId: session.Id);
        var options = string.Join(", ", parameters.Where(p => p.Value != question.Text).Select(p => $"{p.Key}={p.Value}"));
        await api.CallAsync(run, cancellationToken);
        return new Attempt(solved, options, ended.Budget.Spent);
    }

    /// <summary>Returns the question as the value of every required parameter, and then each variation of one optional enum parameter.</summary>
    private IEnumerable<Parameters> FromSchema(Question question)
    {
        var schema = tool.InputSchema!.Value.Deserialize<Schema>(JsonSerializerOptions.Web)!;
        var plain = schema.Required.ToDictionary(name => name, _ => question.Text);
        var variations =
            from property in schema.Properties
            from value in property.Value.Enum ?? []
            where value != property.Value.Default
            select new Parameters(plain) { [property.Key] = value };
        return variations.Prepend(plain);
    }

    private sealed record Schema(string[] Required, Dictionary<string, Schema> Properties, string[]? Enum, string? Default);
}
