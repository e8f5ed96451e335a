using System.Text.Json.Nodes;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Checks;

/// <summary>Generates the requests of spot checks. They contain no user text, and vary so that a seller cannot replay recorded responses.</summary>
internal static class Probes
{
    // Open questions spread the probability over several tokens. Unlikely tokens have noisier logprobs.
    private static readonly string[] Tasks =
    [
        "Write a sentence about",
        "Invent a title for a story about",
        "Name one thing that connects",
        "Start a poem about",
        "Ask a question about",
        "Suggest a name for a shop that sells",
    ];

    private static readonly string[] Styles = ["brief", "formal", "playful", "precise", "friendly", "creative"];
    private static readonly string[] Adjectives = "old red quiet heavy frozen tiny foreign broken bright wooden rare wild cheap round hidden modern".Split(' ');
    private static readonly string[] Nouns = "rivers clocks maps engines apples bridges letters horses lamps islands coins songs boats keys gardens hats".Split(
        ' '
    );

    /// <summary>Creates a request for the top logprobs of one token.</summary>
    public static ChatRequest Create(string model, Random random)
    {
        string Pick(string[] words) => words[random.Next(words.Length)];
        string PickThings() => $"{random.Next(2, 100)} {Pick(Adjectives)} {Pick(Nouns)}";
        var json = new JsonObject
        {
            ["model"] = model,
            // Without a system message, each server would insert its own default.
            ["messages"] = new JsonArray(
                new JsonObject { ["role"] = "system", ["content"] = $"You are a {Pick(Styles)} assistant." },
                new JsonObject { ["role"] = "user", ["content"] = $"{Pick(Tasks)} {PickThings()} and {PickThings()}." }
            ),
            ["max_tokens"] = 1,
            ["temperature"] = 0,
            ["logprobs"] = true,
            ["top_logprobs"] = LogprobComparison.TopTokens,
        };
        return ChatRequest.TryCreate(json, out var request, out var error) ? request : throw new ArgumentException(error.Message, nameof(model));
    }
}
