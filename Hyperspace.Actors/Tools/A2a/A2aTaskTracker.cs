using System.Text.Json;
using Hyperspace.Actors.Tools.Common;

namespace Hyperspace.Actors.Tools.A2a;

/// <summary>
/// Tracks an agent's task during one call. Assembles the streamed artifacts, and detects when the agent repeats a question that was already answered.
/// </summary>
/// <param name="onProgress">Receives a message for each sign that the task advances, or null.</param>
internal sealed class A2aTaskTracker(Action<string>? onProgress)
{
    private readonly OrderedDictionary<string, List<JsonElement>> _artifacts = [];
    private readonly Dictionary<string, string> _names = [];
    private bool _hasArtifactUpdates;
    private JsonElement _questionStatus;
    private string? _reported;

    /// <summary>The task's id, or null until the agent has accepted the message.</summary>
    public string? Id { get; private set; }

    /// <summary>
    /// Whether the agent still reports the question that was answered. An agent's first response to an answer is often a snapshot of the unchanged task.
    /// </summary>
    public bool IsRepeatingQuestion { get; private set; }

    /// <summary>Whether the answered question has a timestamp or message id, which distinguishes it from a new question with the same text.</summary>
    public bool CanIdentifyQuestion =>
        (_questionStatus.GetStringOrNull("timestamp") ?? _questionStatus.GetPropertyOrDefault("message").GetStringOrNull("messageId")) is { Length: > 0 };

    /// <summary>The status messages that the agent streamed while it worked. Empty if the stream ended early, because messages could be missing.</summary>
    public IReadOnlyList<JsonElement> StreamedMessages { get; set; } = [];

    /// <summary>Whether the task's latest state came from a poll instead of the response to the message.</summary>
    public bool WasPolled { get; set; }

    /// <summary>Records the state of the task before its question is answered.</summary>
    /// <param name="asking">The task, or an error if the agent did not return the task.</param>
    public void BeginAnswer(A2aAgentResponse asking)
    {
        IsRepeatingQuestion = true;
        _questionStatus = asking.Body.GetPropertyOrDefault("status");
        ReplaceArtifacts(asking.Body);
    }

    /// <summary>Reports a running task's status as progress. A poll that finds no change is no progress.</summary>
    public void Report(A2aAgentResponse response)
    {
        var body = response.Body.ToString();
        if (response.IsFinal || (Interlocked.Exchange(ref _reported, body) == body && response.IsComplete))
        {
            return;
        }

        var parts = response.StatusMessage.GetArrayOrEmpty("parts").Where(part => !A2aAgentResponse.IsThought(part));
        onProgress?.Invoke(string.Concat(parts.Select(part => part.GetStringOrNull("text"))));
    }

    /// <summary>Records a task or an update that the agent sent.</summary>
    public void Apply(A2aAgentResponse response)
    {
        // The start of a task is no progress, unless the agent describes it.
        if (Id is not null || response.StatusMessage.ValueKind == JsonValueKind.Object)
        {
            Report(response);
        }

        Id ??= response.TaskId;
        if (response.Body.GetPropertyOrDefault("artifact") is { ValueKind: JsonValueKind.Object } artifact)
        {
            var id = artifact.GetStringOrNull("artifactId") ?? "";
            if (!response.Body.GetBooleanOrFalse("append") || !_artifacts.TryGetValue(id, out var parts))
            {
                parts = [];
                _artifacts[id] = parts;
            }

            parts.AddRange(artifact.GetArrayOrEmpty("parts"));
            RecordName(id, artifact);
            _hasArtifactUpdates = true;
            return;
        }

        ReplaceArtifacts(response.Body);
        if (!IsSameQuestion(response))
        {
            IsRepeatingQuestion = false;
        }
    }

    /// <summary>
    /// Returns the task assembled from the streamed artifacts and final status, or the given response if the stream did not deliver both. The stream is
    /// preferred to polling, because the agent may store neither the artifact chunks nor a failure.
    /// </summary>
    public A2aAgentResponse Assemble(A2aAgentResponse last)
    {
        if (!(_hasArtifactUpdates || last.HasFailed) || last is not { IsFinal: true, IsMessage: false, Error: null })
        {
            return last;
        }

        var task = new
        {
            id = Id,
            contextId = last.ContextId,
            status = last.Body.GetProperty("status"),
            artifacts = _artifacts.Select(artifact => new { name = _names.GetValueOrDefault(artifact.Key), parts = artifact.Value }),
        };
        return last with { Body = JsonSerializer.SerializeToElement(task) };
    }

    private bool IsSameQuestion(A2aAgentResponse response)
    {
        if (response is not { IsComplete: true, State: "input-required" })
        {
            return false;
        }

        return _questionStatus.ValueKind == JsonValueKind.Undefined || JsonElement.DeepEquals(_questionStatus, response.Body.GetPropertyOrDefault("status"));
    }

    private void ReplaceArtifacts(JsonElement task)
    {
        foreach (var (index, artifact) in task.GetArrayOrEmpty("artifacts").Index())
        {
            var id = artifact.GetStringOrNull("artifactId") ?? $"#{index}";
            _artifacts[id] = [.. artifact.GetArrayOrEmpty("parts")];
            RecordName(id, artifact);
        }
    }

    private void RecordName(string id, JsonElement artifact)
    {
        if (artifact.GetStringOrNull("name") is { Length: > 0 } name)
        {
            _names[id] = name;
        }
    }
}
