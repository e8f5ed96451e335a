using System.Runtime.InteropServices;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Models;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Inference.Backends;

/// <summary>Assembles a provider's state from the deltas of a stream. An array grows, and any other value replaces its predecessor.</summary>
internal sealed class StateFragments
{
    private readonly OrderedDictionary<(int? Call, string Name), List<JsonElement>> _fields = [];
    private long _bytes;

    /// <summary>Adds the state of a message's delta, or of the delta of the tool call at a position.</summary>
    /// <exception cref="JsonException">The fragments are too large.</exception>
    public void Add(JsonElement delta, int? call = null)
    {
        foreach (var name in ProviderState.Names)
        {
            var value = delta.At(name);
            if (IsEmpty(value))
            {
                continue;
            }

            _bytes += JsonMarshal.GetRawUtf8Value(value).Length;
            if (_bytes > BackendLimits.MaxStateFragmentBytes)
            {
                throw new JsonException("The state's fragments are too large.");
            }

            _fields.TryAdd((call, name), []);
            _fields[(call, name)].Add(value.Clone());
        }
    }

    /// <summary>Returns the fields as a response that is not streamed would have them.</summary>
    public ProviderState[] Join() => _fields.Select(field => new ProviderState(field.Key.Call, field.Key.Name, Join(field.Value))).ToArray();

    private static bool IsEmpty(JsonElement value) => value.ValueKind is JsonValueKind.Undefined or JsonValueKind.Null || value.Text() is "";

    private static string Join(List<JsonElement> fragments)
    {
        if (fragments[^1].ValueKind != JsonValueKind.Array)
        {
            return fragments[^1].GetRawText();
        }

        List<List<JsonElement>> blocks = [];
        foreach (var item in fragments.SelectMany(array => array.Items()))
        {
            if (blocks is [.., var block] && Continues(block[^1], item))
            {
                block.Add(item);
            }
            else
            {
                blocks.Add([item]);
            }
        }

        return $"[{string.Join(',', blocks.Select(block => block is [var whole] ? whole.GetRawText() : JoinBlock(block)))}]";
    }

    // OpenRouter sends a block's text in pieces, and then a signature that is valid only for the whole text.
    private static bool Continues(JsonElement last, JsonElement next) =>
        next.At("type").Text() is ("reasoning.text" or "reasoning.summary") and var type
        && last.At("type").Text() == type
        && last.At("index").Count() == next.At("index").Count()
        && IsEmpty(last.At("signature"));

    private static string JoinBlock(List<JsonElement> pieces)
    {
        var block = new JsonObject();
        foreach (var field in pieces.SelectMany(piece => piece.EnumerateObject()).GroupBy(field => field.Name, field => field.Value))
        {
            block[field.Key] = field.Key is "text" or "summary"
                ? string.Concat(field.Select(value => value.Text()))
                : JsonSerializer.SerializeToNode(field.LastOrDefault(value => !IsEmpty(value), field.First()));
        }

        return block.ToJsonString();
    }
}
