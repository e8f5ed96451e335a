using System.Text.Json.Nodes;

namespace Hyperspace.Host.Cli.Demo;

/// <summary>A demo question with a known answer.</summary>
/// <param name="Text">The text of the question.</param>
/// <param name="Answer">A string that a correct answer contains.</param>
internal sealed record Question(string Text, string Answer);

/// <summary>One attempt to answer a question, consisting of one session, one tool call and one recorded run.</summary>
internal sealed record Attempt(Question Question, bool Solved, string Parameters, bool FromExperience, decimal Spent, double InvokeMs, string TrajectoryId);

/// <summary>
/// A demo agent that follows fixed rules instead of using a language model. Any improvement in its results therefore comes from what other peers have shared.
/// The agent asks its peer for example runs and imitates a successful one if possible. Otherwise it calls the best discovered tool with default parameters, and
/// retries with the other values that the tool's schema allows.
/// </summary>
internal sealed class DocsAgent(ChildPeer peer)
{
    public const string TaskType = "docs-question";
    private const double MinExemplarReward = 0.7;
    private const string BudgetPerAttempt = "0.01";

    /// <summary>Attempts a question until it is solved, at most <paramref name="maxAttempts"/> times.</summary>
    public async Task<IReadOnlyList<Attempt>> SolveAsync(Question question, JsonNode tool, int maxAttempts, CancellationToken cancellationToken)
    {
        var context = await peer.Api.CallAsync("learning.context", new JsonObject { ["taskType"] = TaskType, ["input"] = question.Text }, cancellationToken);
        var learned = FromExemplar(context!["exemplars"]!.AsArray(), question, tool);
        var plans = learned is null ? FromSchema(question, tool) : [learned];
        var attempts = new List<Attempt>();
        foreach (var parameters in plans.Take(maxAttempts))
        {
            attempts.Add(await AttemptAsync(question, tool, parameters, learned is not null, cancellationToken));
            if (attempts[^1].Solved)
            {
                break;
            }
        }

        return attempts;
    }

    private async Task<Attempt> AttemptAsync(Question question, JsonNode tool, JsonObject parameters, bool fromExperience, CancellationToken cancellationToken)
    {
        var session = await peer.Api.CallAsync(
            "state.begin",
            new JsonObject
            {
                ["agentId"] = "docs-agent",
                ["budget"] = new JsonObject { ["max"] = BudgetPerAttempt },
                ["context"] = new JsonObject { ["task"] = question.Text },
            },
            cancellationToken
        );
        var sessionId = session!["id"]!.GetValue<string>();
        var result = await peer.Api.CallAsync(
            "tool.invoke",
            new JsonObject
            {
                ["toolId"] = tool["id"]!.GetValue<string>(),
                ["params"] = parameters.DeepClone(),
                ["sessionId"] = sessionId,
            },
            cancellationToken
        );
        var content = result!["content"]!.GetValue<string>();
        var solved = content.Contains(question.Answer, StringComparison.Ordinal);
        var ended = await peer.Api.CallAsync(
            "state.end",
            new JsonObject { ["sessionId"] = sessionId, ["result"] = solved ? "solved" : "not solved" },
            cancellationToken
        );
        var recorded = await peer.Api.CallAsync(
            "selfImproving.recordTrajectory",
            new JsonObject
            {
                ["taskType"] = TaskType,
                ["input"] = question.Text,
                ["steps"] = ended!["trace"]!.DeepClone(),
                ["output"] = solved ? question.Answer : "no answer",
                ["reward"] = solved ? 1.0 : 0.0,
                ["sessionId"] = sessionId,
            },
            cancellationToken
        );
        return new Attempt(
            question,
            solved,
            parameters.ToJsonString(),
            fromExperience,
            ended["budget"]!["spent"]!.GetValue<decimal>(),
            result["durationMs"]!.GetValue<double>(),
            recorded!["trajectoryId"]!.GetValue<string>()
        );
    }

    /// <summary>
    /// Returns tool parameters copied from the best example run that used the tool. The example's question is replaced with the current question. Returns null
    /// if there is no such run.
    /// </summary>
    private static JsonObject? FromExemplar(JsonArray exemplars, Question question, JsonNode tool)
    {
        foreach (var exemplar in exemplars.Where(e => e!["reward"]!.GetValue<double>() >= MinExemplarReward))
        {
            var step = exemplar!["steps"]!
                .AsArray()
                .LastOrDefault(s => s!["ok"]!.GetValue<bool>() && s["name"]!.GetValue<string>() == tool["id"]!.GetValue<string>());
            if (step?["input"] is JsonObject used && exemplar["input"] is JsonValue exemplarInput)
            {
                return new JsonObject(
                    used.Select(p =>
                        KeyValuePair.Create(p.Key, JsonNode.DeepEquals(p.Value, exemplarInput) ? JsonValue.Create(question.Text) : p.Value?.DeepClone())
                    )
                );
            }
        }

        return null;
    }

    /// <summary>
    /// Generates sets of parameters to try, based on the tool's schema. The first set uses the question as the value of every required parameter. Each later
    /// set additionally gives one optional enum parameter a non-default value.
    /// </summary>
    private static IEnumerable<JsonObject> FromSchema(Question question, JsonNode tool)
    {
        var schema = tool["inputSchema"]!;
        var required = schema["required"]?.AsArray().Select(n => n!.GetValue<string>()).ToHashSet() ?? [];
        JsonObject CreateRequiredParameters() => new(required.Select(name => KeyValuePair.Create(name, (JsonNode?)JsonValue.Create(question.Text))));
        yield return CreateRequiredParameters();
        foreach (var (name, property) in schema["properties"]!.AsObject().Where(p => !required.Contains(p.Key)))
        {
            foreach (var value in (property!["enum"]?.AsArray() ?? []).Where(v => !JsonNode.DeepEquals(v, property["default"])))
            {
                var varied = CreateRequiredParameters();
                varied[name] = value!.DeepClone();
                yield return varied;
            }
        }
    }
}
