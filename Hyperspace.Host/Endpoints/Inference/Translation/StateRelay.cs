using System.Security.Cryptography;
using System.Text;
using System.Text.Json;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Inference.Common;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>
/// Returns a provider's state to it on behalf of one translated request's client. The Messages and Responses APIs have no field for that state, and many chat
/// clients drop unknown fields. An answer is therefore recognized by its call IDs or its text, together with the messages that it answers. A client may
/// rewrite those messages, so a call's ID also counts alone, unless the provider has repeated it.
/// </summary>
/// <param name="store">The state of recent answers.</param>
/// <param name="owner">The scoped token's ID, or null for the API token.</param>
/// <param name="origin">The request's end user and runs.</param>
internal sealed class StateRelay(ResponseStore store, string? owner, RequestOrigin origin)
{
    private readonly List<string> _callIds = [];
    private readonly StringBuilder _text = new();
    private readonly StringBuilder _reasoning = new();
    private string _promptHash = "";

    /// <summary>Returns the request with the state that its earlier answers have lost.</summary>
    public ChatRequest Restore(ChatRequest request)
    {
        using var document = ModelJson.Parse(request.Body);
        var edits = new JsonSplices(request.Body);
        var restoredBytes = 0L;
        foreach (var message in document.RootElement.At("messages").Items())
        {
            var role = message.At("role").Text();
            _promptHash = role is "user" or "tool" ? CreateAnswerKey(message.At("content").JoinText()) : _promptHash;
            foreach (var (holder, state) in role == "assistant" ? FindMissing(message) : [])
            {
                // A short request could otherwise expand to any size by repeating an ID.
                restoredBytes += state.Json.Length;
                if (restoredBytes > ChatRequest.MaxBytes)
                {
                    var reason = $"The earlier answers' reasoning state exceeds {ChatRequest.MaxBytes} bytes. Send fewer messages.";
                    throw new ModelRequestException(new(400, ModelError.ContextLengthExceeded, reason));
                }

                edits.Set(holder, state.Name, state.Json);
            }
        }

        return restoredBytes == 0 ? request : request.WithAddedText(edits.ToSegments());
    }

    /// <summary>Reads an event of the answer, and returns it. The state is stored before the client learns that the answer has finished.</summary>
    public ChatEvent Observe(ChatEvent next)
    {
        switch (next)
        {
            case ChatEvent.Text text when _text.Length < ModelApiLimits.MaxAnswerCharacters:
                _text.Append(text.Value);
                break;
            case ChatEvent.Reasoning reasoning when _reasoning.Length < ModelApiLimits.MaxAnswerCharacters:
                _reasoning.Append(reasoning.Value);
                break;
            case ChatEvent.ToolCall { Id: { } id }:
                _callIds.Add(id);
                break;
            case ChatEvent.Finished { State: [_, ..] state } when _callIds.Count == 0:
                Store(CreateAnswerKey($"{_text}"), state);
                break;
            case ChatEvent.Finished finished:
                // DeepSeek and Kimi need the reasoning back, but only with tool calls.
                ProviderState[] thoughts = _reasoning.Length == 0 ? [] : [new(Call: null, "reasoning_content", JsonSplices.Quote($"{_reasoning}"))];
                var byCall = finished.State.Concat(thoughts).ToLookup(state => state.Call ?? 0);
                foreach (var (index, callId) in _callIds.Index())
                {
                    StoreCall(callId, [.. byCall[index]]);
                }

                break;
        }

        return next;
    }

    private IEnumerable<(JsonElement Holder, ProviderState State)> FindMissing(JsonElement message)
    {
        var calls = message.At("tool_calls").Items().ToList();

        // A client can reorder the calls, so each field gets its call's present position.
        var found =
            calls.Count == 0
                ? Find(CreateAnswerKey(message.At("content").JoinText()))
                : calls.SelectMany((call, index) => FindCall(call.At("id").Text()).Select(state => state.Call is null ? state : state with { Call = index }));
        return from state in found.DistinctBy(state => (state.Call, state.Name))
            let holder = state.Call is null ? message : calls.ElementAtOrDefault(state.Call.Value)
            where holder.ValueKind == JsonValueKind.Object && !holder.At(state.Name).IsSet()
            select (holder, state);
    }

    private List<ProviderState> FindCall(string id) => Find(CreateAnswerKey(id)) is [_, ..] state ? state : Find(CreateKey(id));

    private List<ProviderState> Find(string key) => [.. (store.Find(owner, key, origin) ?? []).Select(item => item.Deserialize<ProviderState>()!)];

    // A call without state is stored too, because a repeated ID could otherwise give it the reasoning of another conversation.
    private void StoreCall(string id, IReadOnlyList<ProviderState> state)
    {
        var key = CreateKey(id);
        Store(key, store.Find(owner, key) is null ? state : []);
        Store(CreateAnswerKey(id), state);
    }

    private void Store(string key, IReadOnlyList<ProviderState> state) =>
        store.Add(owner, key, [.. state.Select(field => JsonSerializer.SerializeToElement(field, JsonText.Plain))], state.Count > 0 ? origin : null);

    private string CreateAnswerKey(string text) => CreateKey($"{_promptHash}\n{text}");

    private string CreateKey(string text) => Convert.ToBase64String(SHA256.HashData(Encoding.UTF8.GetBytes($"{origin.User?.Length}:{origin.User}{text}")));
}
