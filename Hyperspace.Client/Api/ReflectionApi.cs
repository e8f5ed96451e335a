using System.ComponentModel.DataAnnotations;

namespace Hyperspace.Client.Api;

/// <summary>
/// Returns a prompt that asks an adapter's model for lessons from its own new failures. Send the prompt as one user message without tools, and pass the
/// answer to learning.endReflection. The result has no ID if nothing is new, or if the day's tokens are spent.
/// </summary>
/// <param name="TaskType">The task type of the runs.</param>
/// <param name="Model">The model name with which the adapter recorded its runs. The prompt contains no other model's runs.</param>
/// <param name="Background">Whether the caller will ask again, so that the peer may hold new feedback for up to 30 seconds to collect a batch.</param>
/// <param name="Job">
/// The ID of a job that pays for the model, such as a table's session. The model then reads the corrections of the task type's tasks immediately, whatever
/// 'reflection-model' is, and outside the day's tokens. The request replaces the job's unanswered one. Requires a person with the owner's token.
/// </param>
/// <param name="Retry">Whether to end the job's wait after failed reflections. Set it only until the job has a prompt, or a fault repeats forever.</param>
[Method("learning.beginReflection", Allow.Agent | Allow.Remote, ResultText.Trusted)]
public sealed record LearningBeginReflection(
    string TaskType = "general",
    [MaxLength(256)] string Model = "",
    bool Background = false,
    [MaxLength(256)] string? Job = null,
    bool Retry = false
) : IRequest<ReflectionRequest>
{
    Allow? IRequest.Restriction => Job is null ? null : Allow.Owner;
}

/// <summary>Verifies the lessons in a model's answer, and shares, holds or rejects each one. Fails with NOT_FOUND if the reflection has ended.</summary>
/// <param name="Id">The ID that learning.beginReflection returned.</param>
/// <param name="Answer">The model's answer. Omit it if the request failed: the runs are offered again after five minutes.</param>
/// <param name="Tokens">The sum of the request's input and output tokens. If omitted, it is estimated.</param>
/// <param name="InputTokens">The input tokens that the provider reported, including cached ones. Never pass an estimate.</param>
/// <param name="Error">The provider's error, if the request failed. The peer only classifies it.</param>
/// <param name="Status">The HTTP status of the failed request, if known.</param>
/// <param name="Code">The error code of the failed request, such as context_length_exceeded, if known.</param>
/// <param name="CutOff">Whether the output limit ended the answer. The next prompt then has a higher limit.</param>
[Method("learning.endReflection", Allow.Agent | Allow.Remote, ResultText.Trusted)]
public sealed record LearningEndReflection(
    [MaxLength(128)] string Id,
    [MaxLength(200_000)] string? Answer = null,
    [Range(0, int.MaxValue)] int? Tokens = null,
    [Range(0, int.MaxValue)] int? InputTokens = null,
    [MaxLength(1000)] string? Error = null,
    [Range(100, 999)] int? Status = null,
    [MaxLength(1000)] string? Code = null,
    bool CutOff = false
) : IRequest<ReflectionResult>;

/// <summary>A request for an adapter's model.</summary>
/// <param name="Id">The reflection's ID, or null if there is nothing to do.</param>
/// <param name="Prompt">The text to send to the model, or null if there is nothing to do.</param>
/// <param name="MaxTokens">The maximum number of output tokens to request.</param>
/// <param name="Notice">A message to log for the developer. The peer's first reflection announces the daily limit here.</param>
/// <param name="Busy">Whether a job gets no prompt because another model is reading the corrections. Ask again in a second.</param>
public sealed record ReflectionRequest(string? Id, string? Prompt, int MaxTokens, string? Notice, bool Busy = false);

/// <summary>The curator's decisions about a model's answer.</summary>
/// <param name="Lessons">The lessons that were saved.</param>
/// <param name="Rejected">The reason for each rejection.</param>
public sealed record ReflectionResult(IReadOnlyList<ReflectedLesson> Lessons, IReadOnlyList<string> Rejected);

/// <summary>A lesson that a model drew from runs.</summary>
/// <param name="Id">The lesson's ID.</param>
/// <param name="Text">The advice.</param>
/// <param name="Audience">The peers that receive the lesson now: "private" or a circle's name.</param>
/// <param name="HeldReason">The reason that no agent receives the lesson yet, or null if it is in use.</param>
public sealed record ReflectedLesson(string Id, string Text, string Audience, string? HeldReason);
