using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;
using Hyperspace.Client.Api;

namespace Hyperspace.Client.Agents;

/// <summary>A run's conversation.</summary>
/// <param name="Id">The ID, or null if the conversation continues an unknown response.</param>
/// <param name="Turns">The last turns, which end with the user's last message.</param>
/// <param name="IsOpening">Whether the run is the conversation's first, if the ID is a hash of that start. Otherwise null.</param>
internal sealed record TrackedConversation(string? Id, List<AgentTurn> Turns, bool? IsOpening);

/// <summary>Recognizes the runs of one conversation, also if a request omits its first messages. This type is thread-safe.</summary>
internal sealed partial class Conversations
{
    private const string HashPrefix = "hash:";
    private const string UnknownAnswer = "";
    private const int MaxKeys = 30_000;
    private const int MaxHistories = 500;
    private const int MaxTurnLength = 4000;

    private readonly RecentEntries<string> _ids = new(MaxKeys);
    private readonly RecentEntries<List<AgentTurn>> _histories = new(MaxHistories);

    public static bool IsFromUser(AgentTurn turn) => turn.Role == "user";

    public TrackedConversation Find(Turn request)
    {
        var user = request.Options.User;
        var turns = request.Messages[..(request.Messages.FindLastIndex(IsFromUser) + 1)].FindAll(turn => turn.Text.Length > 0);
        var isContinued = !turns.SkipWhile(turn => !IsFromUser(turn)).All(IsFromUser);
        var stored = isContinued ? null : _histories.Find(Hash(user, request.StoredId));
        List<AgentTurn> recent = [.. (stored ?? []).Concat(turns.Select(Shorten)).TakeLast(AgentTurn.MaxCount)];
        if (request.Options.Conversation is { } named)
        {
            return Continue(named, recent);
        }

        if (request.StoredId is { } storedId)
        {
            // The ID of a response changes with every answer.
            var constantId = storedId.StartsWith("resp_", StringComparison.Ordinal) ? null : storedId;
            return Continue(_ids.Find(Hash(user, storedId)) ?? constantId, recent);
        }

        var start = Hash(user, Times().Replace(request.SystemPrompt, ""), turns.Find(IsFromUser)?.Text);
        if (!isContinued)
        {
            return new(start, recent, IsOpening: true);
        }

        var exchange = HashLastExchange(user, recent);
        var known = _ids.Find(start) ?? _ids.Find(exchange);
        if (known is null)
        {
            _ids.Set(exchange, UnknownAnswer);
        }

        // An answer that this process never gave, and that precedes several questions, is an example in the prompt.
        return known is UnknownAnswer ? new(Hash(start, request.UserText), recent, IsOpening: true) : Continue(known ?? start, recent);
    }

    /// <summary>Remembers an answer, by which the conversation's next request is recognized.</summary>
    public void Add(TrackedConversation conversation, string? user, string answer, string? storedId)
    {
        if (conversation is not ({ } id, var history, var isOpening))
        {
            return;
        }

        if (isOpening is true)
        {
            _ids.Set(id, id);
        }

        if (answer.Length > 0)
        {
            history = [.. history, Shorten(new("assistant", answer))];
            _ids.Set(HashLastExchange(user, history), id);
        }

        if (storedId is not null)
        {
            _ids.Set(Hash(user, storedId), id);
            _histories.Set(Hash(user, storedId), history);
        }
    }

    private static TrackedConversation Continue(string? id, List<AgentTurn> turns) =>
        new(id, turns, id?.StartsWith(HashPrefix, StringComparison.Ordinal) == true ? false : null);

    private static AgentTurn Shorten(AgentTurn turn) => turn with { Text = ChatTranscript.Shorten(turn.Text, MaxTurnLength) };

    private static string HashLastExchange(string? user, List<AgentTurn> turns)
    {
        var answered = turns[..(turns.FindLastIndex(turn => !IsFromUser(turn)) + 1)];
        return Hash(user, answered.FindLast(IsFromUser)?.Text, answered.LastOrDefault()?.Text);
    }

    private static string Hash(params string?[] parts) =>
        HashPrefix + Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\0', parts))), 0, 16);

    // A system prompt that tells the time changes within a conversation.
    [GeneratedRegex(@"\d{4}-\d\d-\d\d|\d\d?:\d\d[\d:.]*")]
    private static partial Regex Times();

    private sealed class RecentEntries<T>(int limit)
        where T : class
    {
        private readonly Lock _gate = new();
        private Dictionary<string, T> _newer = [];
        private Dictionary<string, T> _older = [];

        public T? Find(string key)
        {
            lock (_gate)
            {
                return _newer.GetValueOrDefault(key) ?? _older.GetValueOrDefault(key);
            }
        }

        public void Set(string key, T value)
        {
            lock (_gate)
            {
                _newer[key] = value;
                if (_newer.Count >= limit / 2)
                {
                    _older = _newer;
                    _newer = [];
                }
            }
        }
    }
}
