using System.Text;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>The type of an <see cref="AnswerBlock"/>.</summary>
internal enum AnswerBlockKind
{
    Text,
    Reasoning,
    ToolCall,
}

/// <summary>A run of text, a run of reasoning, or one tool call.</summary>
/// <param name="Index">The block's position in the response.</param>
/// <param name="Kind">The block's type.</param>
/// <param name="Call">The first fragment of the tool call, which has its ID and name, or null for other blocks.</param>
internal sealed record AnswerBlock(int Index, AnswerBlockKind Kind, ChatEvent.ToolCall? Call)
{
    /// <summary>The text so far, or the JSON text of a call's arguments.</summary>
    public StringBuilder Content { get; } = new();

    /// <summary>The JSON arrays of logprobs that came with the fragments.</summary>
    public List<string> Logprobs { get; } = [];
}

/// <summary>Aggregates the fragments of a response into blocks, in order of first appearance.</summary>
internal sealed class ChatAnswer
{
    // Counted towards the size, so that the limit also bounds the number of blocks.
    private const int BlockOverhead = 1024;

    private readonly List<AnswerBlock> _blocks = [];
    private readonly Dictionary<int, AnswerBlock> _calls = [];

    public IReadOnlyList<AnswerBlock> Blocks => _blocks;

    /// <summary>The approximate size of the response, in characters.</summary>
    public long Size { get; private set; }

    /// <summary>Adds a fragment. Returns the block that it belongs to and the text that it appended.</summary>
    public (AnswerBlock Block, string Delta) Add(ChatEvent.Output output)
    {
        var (block, delta, logprobs) = output switch
        {
            ChatEvent.Text text => (Continue(AnswerBlockKind.Text), text.Value, text.Logprobs),
            ChatEvent.Reasoning reasoning => (Continue(AnswerBlockKind.Reasoning), reasoning.Value, reasoning.Logprobs),
            ChatEvent.ToolCall call => (
                _calls[call.Index] = _calls.GetValueOrDefault(call.Index) ?? Start(AnswerBlockKind.ToolCall, call),
                call.Arguments,
                null
            ),
            _ => throw new ArgumentOutOfRangeException(nameof(output)),
        };
        block.Content.Append(delta);
        if (logprobs is not null)
        {
            block.Logprobs.Add(logprobs);
        }

        Size += delta.Length + (logprobs?.Length ?? 0);
        return (block, delta);
    }

    private AnswerBlock Continue(AnswerBlockKind kind) => _blocks is [.., var last] && last.Kind == kind ? last : Start(kind, null);

    private AnswerBlock Start(AnswerBlockKind kind, ChatEvent.ToolCall? call)
    {
        Size += BlockOverhead + (call?.Id?.Length ?? 0) + (call?.Name?.Length ?? 0);
        _blocks.Add(new AnswerBlock(_blocks.Count, kind, call));
        return _blocks[^1];
    }
}
