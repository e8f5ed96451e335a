using System.ComponentModel.DataAnnotations;
using System.Text.Json;

namespace Hyperspace.Client.Api;

/// <summary>A model that the caller uses without sharing it.</summary>
/// <param name="Name">A model of models.list, or else of a server on this machine's default ports. With a URL, it defaults to the server's only model.</param>
/// <param name="Url">The base URL of an OpenAI-compatible server.</param>
/// <param name="Key">The key for that URL. The peer does not store it.</param>
/// <param name="PriceIn">The price of input tokens at that URL, in USDC per million. A key requires it.</param>
/// <param name="PriceOut">The price of output tokens, in USDC per million. Defaults to the input price.</param>
/// <param name="TimeoutMs">The time limit of one request, in milliseconds.</param>
public sealed record ModelChoice(
    [MaxLength(200)] string? Name = null,
    [MaxLength(2048)] string? Url = null,
    [MaxLength(4096)] string? Key = null,
    decimal? PriceIn = null,
    decimal? PriceOut = null,
    [Range(1, 86_400_000)] int TimeoutMs = 600_000
);

/// <summary>
/// Makes a model and a prompt the worker of one session's tasks, while this WebSocket is open. Pass the result's tool ID as the worker of recursive.run.
/// The model receives the lessons of each task's type, and each task pays for its own requests. After the connection has closed, running requests finish.
/// </summary>
/// <param name="SessionId">The session whose tasks the worker accepts.</param>
/// <param name="Model">The model.</param>
/// <param name="Prompt">The system prompt.</param>
/// <param name="Schema">The JSON Schema of an answer. The model gets one chance to repair an answer that does not match.</param>
/// <param name="AtOnce">The maximum number of concurrent tasks.</param>
[Method("recursive.serveModel", Allow.Owner, ResultText.Trusted), Repeatable]
public sealed record RecursiveServeModel(
    [MaxLength(128)] string SessionId,
    ModelChoice Model,
    [MaxLength(200_000)] string Prompt = "",
    [JsonObject] JsonElement? Schema = null,
    [Range(1, 100)] int AtOnce = 8
) : IRequest<ServedModel>;

/// <summary>Confirms that a model is a session's worker.</summary>
/// <param name="ToolId">The worker's tool ID. The same session, model, prompt and schema give the same ID.</param>
/// <param name="Name">The model's name.</param>
/// <param name="Url">The base URL of the model's server, or null for a model of models.list.</param>
public sealed record ServedModel(string ToolId, string Name, string? Url);

/// <summary>Reports a fault that concerns all requests of a model from recursive.serveModel, such as an outage or an exhausted budget.</summary>
/// <param name="Error">The error code and message.</param>
/// <param name="Waits">Whether the request is repeated after a wait. Otherwise its task fails.</param>
[Notification("recursive.modelFault")]
public sealed record ModelTrouble(string Error, bool Waits);

/// <summary>Has a model read a task type's corrections, with one request. Repeat the call until nothing is due.</summary>
/// <param name="TaskType">The task type.</param>
/// <param name="SessionId">The session that pays for the request.</param>
/// <param name="Model">The model, which receives the rated tasks of that type.</param>
/// <param name="Prompt">The system prompt with which the tasks were answered.</param>
/// <param name="Retry">Whether to end the wait after failed reflections. Set it only in the first call, or a failing model is asked forever.</param>
[Method("learning.readCorrections", Allow.Owner, ResultText.Trusted)]
public sealed record LearningReadCorrections(
    string TaskType,
    [MaxLength(128)] string SessionId,
    ModelChoice Model,
    [MaxLength(200_000)] string Prompt = "",
    bool Retry = false
) : IRequest<ReflectionStep>;

/// <summary>The outcome of learning.readCorrections.</summary>
/// <param name="Status">"asked" after a request, "busy" while another model reads the corrections, or "done" if nothing is due.</param>
/// <param name="Rejected">The reasons for which lessons or the answer were discarded.</param>
/// <param name="Error">The code and message of a fault that a further request would have too, or null.</param>
public sealed record ReflectionStep([AllowedValues("asked", "busy", "done")] string Status, IReadOnlyList<string> Rejected, string? Error);
