using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Host.Endpoints.Inference.Translation;

/// <summary>
/// The base of the formats that stream one block after another, each with a start and an end. The fragments of parallel tool calls can interleave, so the first
/// call stays open until the response finishes, and later blocks are sent then.
/// </summary>
internal abstract class BlockEncoder(string model) : ChatEncoder(model)
{
    private bool _hasStarted;
    private AnswerBlock? _open;

    public sealed override void Write(ChatEvent chatEvent, EventStreamWriter stream)
    {
        switch (chatEvent)
        {
            case ChatEvent.Output output:
                EnsureStarted(stream, output.UsageSoFar);
                var (block, delta) = Answer.Add(output);
                if (_open?.Index != block.Index && _open?.Kind != AnswerBlockKind.ToolCall)
                {
                    MoveTo(block, stream, null);
                }

                if (_open!.Index == block.Index && delta.Length > 0)
                {
                    WriteDelta(block, delta, stream);
                }

                break;
            case ChatEvent.Finished end:
                EnsureStarted(stream, end.Usage with { Output = 0 });
                foreach (var held in Answer.Blocks.Skip((_open?.Index ?? 0) + 1))
                {
                    MoveTo(held, stream, end);
                    WriteDelta(held, held.Content.ToString(), stream);
                }

                MoveTo(null, stream, end);
                WriteEnd(end, stream);
                break;
            case ChatEvent.Failed failed:
                WriteFailure(failed.Error, stream);
                break;
        }
    }

    /// <summary>Parses a call's arguments. Returns null if they are not a JSON object, as when the token limit truncated them.</summary>
    protected static JsonObject? ParseArguments(AnswerBlock call) => StrictJson.TryParseObject(Encoding.UTF8.GetBytes(call.Content.ToString()));

    /// <summary>Writes the events that open the stream, unless they were already written.</summary>
    protected void EnsureStarted(EventStreamWriter stream, TokenUsage usage)
    {
        if (!_hasStarted)
        {
            _hasStarted = true;
            WriteStart(usage, stream);
        }
    }

    protected abstract void WriteStart(TokenUsage usage, EventStreamWriter stream);

    protected abstract void WriteBlockStart(AnswerBlock block, EventStreamWriter stream);

    protected abstract void WriteDelta(AnswerBlock block, string delta, EventStreamWriter stream);

    /// <summary>Closes a block. <paramref name="end"/> is null if the response has not finished yet.</summary>
    protected abstract void WriteBlockEnd(AnswerBlock block, ChatEvent.Finished? end, EventStreamWriter stream);

    protected abstract void WriteEnd(ChatEvent.Finished end, EventStreamWriter stream);

    protected abstract void WriteFailure(ModelError error, EventStreamWriter stream);

    private void MoveTo(AnswerBlock? next, EventStreamWriter stream, ChatEvent.Finished? end)
    {
        if (_open is not null)
        {
            WriteBlockEnd(_open, end, stream);
        }

        _open = next;
        if (next is not null)
        {
            WriteBlockStart(next, stream);
        }
    }
}
