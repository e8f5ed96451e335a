using System.Net.Http.Headers;
using System.Text.Json;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Inference;

namespace Hyperspace.Actors.Runtime.Models;

/// <summary>The cause of a provider's error, which decides what can help.</summary>
public enum FaultKind
{
    /// <summary>The key is invalid, or the account is empty or at its limit. Only a person can help.</summary>
    Account,

    /// <summary>The provider refuses a parameter, or does not know the model or the path.</summary>
    Parameter,

    /// <summary>The request is too large for the model or the account. A smaller one may succeed.</summary>
    Size,

    /// <summary>A content filter refuses the text. Other text may succeed.</summary>
    Content,

    /// <summary>The provider did not run the request, and accepts it later.</summary>
    Busy,

    /// <summary>The provider failed, or is unreachable.</summary>
    Outage,
}

/// <summary>A provider's error and its cause. Every part of the peer classifies errors here.</summary>
/// <param name="Kind">The cause.</param>
/// <param name="Status">The HTTP status, or 0 if there was no response.</param>
/// <param name="Reason">The provider's own words on one line, without the key. They can quote the request.</param>
public sealed partial record ProviderFault(FaultKind Kind, int Status, string Reason)
{
    /// <summary>The <see cref="Code"/> of a request that had no answer in time.</summary>
    public const string TimeoutCode = "timeout";

    /// <summary>The <see cref="Code"/> of a mesh model's error if its provider returned status 403.</summary>
    public const string DeniedCode = "permission_denied";

    private const int MaxReasonLength = 600;
    private const int MaxCodeLength = 100;

    /// <summary>The provider's code for the error, or null.</summary>
    public string? Code { get; init; }

    /// <summary>The parameter that the provider blames, or null. Many providers name it only in their reason.</summary>
    public string? Parameter { get; init; }

    /// <summary>The time for which the provider asks the caller to wait, or null.</summary>
    public TimeSpan? RetryAfter { get; init; }

    /// <summary>A code from which <see cref="From(int, string?, string)"/> finds the same kind again.</summary>
    public string? StandardCode =>
        Kind switch
        {
            FaultKind.Account when !IsOwnBudget && Code is not DeniedCode => "insufficient_quota",
            FaultKind.Size => ModelError.ContextLengthExceeded,
            FaultKind.Content => "content_filter",
            FaultKind.Busy => "rate_limited",
            _ => Code,
        };

    /// <summary>The kind of the fault as a sentence, without any of the provider's words.</summary>
    public string Summary =>
        Kind switch
        {
            FaultKind.Account when IsOwnBudget => "The agent's token has too little left of its limit, or of its share of the daily limit.",
            FaultKind.Account => "The model's account, key or spending limit does not allow the request.",
            FaultKind.Parameter => "The model's provider refused the request.",
            FaultKind.Size => "The prompt is too large for the model.",
            FaultKind.Content => "The model's provider refused the text.",
            FaultKind.Busy when RetryAfter is { } wait => $"The model is busy for {Math.Ceiling(wait.TotalSeconds)} more seconds.",
            FaultKind.Busy => "The model is busy.",
            _ => "The model's request failed.",
        };

    /// <summary>The action that a person can take.</summary>
    public string Remedy =>
        Kind switch
        {
            FaultKind.Account when IsOwnBudget => "Run 'hyperspace token update NAME --limit USDC', or raise 'daily-limit'.",
            FaultKind.Account => "Check the key, the account's credit and its limits.",
            FaultKind.Parameter => "Check the model's name and URL.",
            FaultKind.Size => "Enlarge the model's context, or use another model.",
            FaultKind.Content => "Change the text, or use another model.",
            FaultKind.Busy => "Wait, or raise the account's rate limit.",
            _ => "Check that the model's server is running.",
        };

    /// <summary>Whether the refusal may concern only this prompt, although its words do not show that. A firewall refuses text with status 403.</summary>
    public bool MayConcernPrompt => this is { Kind: FaultKind.Parameter, Status: 400 or 422 } or { Status: 403 } or { Code: DeniedCode };

    /// <summary>Whether a budget of this peer refused the request, instead of the provider.</summary>
    public bool IsOwnBudget => this is { Status: 402, Code: "budget_exceeded" };

    /// <summary>Returns the fault of a request that had no answer in time.</summary>
    public static ProviderFault TimedOut(TimeSpan timeout) =>
        new(FaultKind.Outage, 0, $"The model did not answer within {timeout.TotalSeconds:0} seconds.") { Code = TimeoutCode };

    /// <summary>Classifies the error of a mesh model.</summary>
    public static ProviderFault From(ModelError error) => From(error.Status, error.Code, error.Message) with { RetryAfter = error.RetryAfter };

    /// <summary>Classifies an error of which no body is left, such as an exception's text. The status is 0 if it is unknown.</summary>
    public static ProviderFault From(int status, string? code, string reason) =>
        new(Classify(status, $"{code} {reason}"), status, ToLine(reason, MaxReasonLength)) { Code = code };

    /// <summary>Classifies the body of an error response, which need not be JSON.</summary>
    public static ProviderFault Read(int status, ReadOnlyMemory<byte> body, string? key)
    {
        try
        {
            using var json = StrictJson.Parse(body);
            return Read(status, json.RootElement, key);
        }
        catch (JsonException)
        {
            // A proxy's page of HTML adds nothing to its status.
            var text = System.Text.Encoding.UTF8.GetString(body.Span).Trim();
            return Read(status, text.StartsWith('<') ? default : JsonSerializer.SerializeToElement(text), key);
        }
    }

    /// <summary>Classifies the JSON of an error response. With status 200, the error's own number is the status.</summary>
    public static ProviderFault Read(int status, JsonElement body, string? key)
    {
        // Gemini wraps the body in an array.
        body = body.ValueKind == JsonValueKind.Array ? body.Items().FirstOrDefault() : body;
        var error = FindError(body) ?? body;
        var number = (int)error.At("code").Count();
        var ownStatus = number is >= 400 and < 600 ? number : 0;
        status = status < 300 ? ownStatus : status;

        // OpenRouter passes on its provider's words as "raw", and FastAPI names its message "detail".
        JsonElement[] parts = [error.At("message"), error.At("metadata").At("raw"), error.At("detail")];
        var reason = Conceal(error.Text() ?? string.Join(' ', parts.Where(IsSet).Select(part => part.ToString())));
        var code = error.At("code").Text() ?? body.At("code").Text();
        return new(
            Classify(status, $"{code} {error.At("type").Text()} {reason}"),
            status,
            ToLine(reason.Length > 0 ? reason : $"The server returned status {status} without a reason.", MaxReasonLength)
        )
        {
            Code = code is null ? null : ToLine(Conceal(code), MaxCodeLength),
            Parameter = error.At("param").Text() is { } name ? ToLine(Conceal(name), MaxCodeLength) : null,
        };

        string Conceal(string text) => string.IsNullOrEmpty(key) ? text : text.Replace(key, "***", StringComparison.Ordinal);
    }

    /// <summary>Returns the error within a body or a stream's chunk, or null. OpenRouter sends it with status 200, and also within a choice.</summary>
    public static JsonElement? FindError(JsonElement body) =>
        new[] { body.At("error"), body.At("choices").Items().FirstOrDefault().At("error") }
            .Where(error => error.ValueKind == JsonValueKind.Object || error.Text() is [_, ..])
            .Cast<JsonElement?>()
            .FirstOrDefault();

    /// <summary>Returns the wait that a <c>Retry-After</c> header or Azure's <c>retry-after-ms</c> asks for, or null without one.</summary>
    public static TimeSpan? ReadRetryAfter(HttpResponseHeaders headers, TimeProvider time)
    {
        // The server's own date makes the wait independent of this machine's clock.
        var wait = headers.RetryAfter?.Delta ?? (headers.RetryAfter?.Date - (headers.Date ?? time.GetUtcNow()));
        if (wait is null && headers.TryGetValues("retry-after-ms", out var values) && int.TryParse(values.First(), out var milliseconds))
        {
            wait = TimeSpan.FromMilliseconds(milliseconds);
        }

        return wait < TimeSpan.Zero ? TimeSpan.Zero : wait;
    }

    /// <summary>Returns the cause, the provider's reason and the remedy, for a person.</summary>
    public string Describe() => $"{Summary} Reason: {Reason.TrimEnd('.')}. {Remedy}";

    /// <summary>Returns whether the provider names a parameter, in snake case or camel case.</summary>
    public bool Names(string parameter) =>
        $"{Parameter} {Reason}"
            .Replace("_", "", StringComparison.Ordinal)
            .Contains(parameter.Replace("_", "", StringComparison.Ordinal), StringComparison.OrdinalIgnoreCase);

    // Providers agree on few statuses: an empty account is 400, 402, 403 or 429, and a prompt that is too long is 400, 413, 429 or 500.
    private static FaultKind Classify(int status, string text) =>
        status switch
        {
            401 or 402 => FaultKind.Account,

            // DashScope reports its limit per minute with OpenAI's code for an empty account.
            429 when text.Contains("#token-limit", StringComparison.Ordinal) => FaultKind.Busy,
            _ when AccountWords().IsMatch(text) => FaultKind.Account,
            _ when ContentWords().IsMatch(text) => FaultKind.Content,
            403 => FaultKind.Account,
            502 when text.StartsWith(DeniedCode, StringComparison.Ordinal) => FaultKind.Account,
            413 => FaultKind.Size,
            _ when SizeWords().IsMatch(text) => FaultKind.Size,
            400 or 422 when LengthWords().IsMatch(text) => FaultKind.Size,
            429 or 529 => FaultKind.Busy,
            (0 or 498 or >= 500) when BusyWords().IsMatch(text) => FaultKind.Busy,
            500 when text.Contains("input is not supported", StringComparison.Ordinal) => FaultKind.Parameter,
            0 or 408 or 409 or (>= 500 and not 501) => FaultKind.Outage,
            _ => FaultKind.Parameter,
        };

    private static bool IsSet(JsonElement value) => value.ValueKind is not (JsonValueKind.Undefined or JsonValueKind.Null);

    private static string ToLine(string text, int maxLength) => TerminalText.Escape(Truncation.ToLength(text, maxLength).ReplaceLineEndings(" ")).Trim();

    // "Quota" and "billing" prove nothing, because Gemini and Groq use both words in an ordinary rate limit.
    [GeneratedRegex(
        @"insufficient.?(?:quota|balance|credit|funds)|exceeded_current_quota|credit balance|out of credits|available credits"
            + @"|(?:spend(?:ing)?|billing.hard).limit|API usage limits"
            + @"|(?:invalid|incorrect).(?:x-)?api.?key|api.?key.(?:is.)?(?:not.valid|invalid|expired)|limit: 0\b"
            + "|arrear|budget has been exceeded|(?:account|organization).(?:has.been.|is.)?(?:restricted|suspended|deactivated)|blocked_api"
            + "|monthly.quota|run out of (?:credits|searches)|欠费|余额不足|账户.{0,4}锁定|套餐已到期",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex AccountWords();

    [GeneratedRegex(
        @"content.?(?:filter|policy|management|moderation)|ResponsibleAIPolicy|prohibited.content|inappropriate content|\bwas flagged|invalid_prompt"
            + "|content exists risk|(?:unsafe|sensitive) content|violates (?:our )?usage|敏感内容",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex ContentWords();

    // llama.cpp's "Context size has been exceeded" is absent on purpose: concurrent requests cause it.
    [GeneratedRegex(
        @"context.length.exceeded|exceed_context|exceeds? (?:the )?(?:available |model.s )?(?:maximum )?context"
            + @"|maximum (?:context|prompt) length|longer than the (?:context|max)|context window"
            + @"|(?:prompt|input|request) (?:is )?too (?:long|large)|too large to process|exceeds the maximum number of tokens",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex SizeWords();

    // A rate limit can have these words too, so they count only with the statuses of an invalid request.
    [GeneratedRegex(
        @"\b(?:prompt|input)[a-z ]{1,20}(?:too long|超长)|\bprompt[a-z0-9 ]{1,30}exceeds|exceeded [a-z ]{0,20}token limit|length of the messages"
            + @"|range of input length|context length of|`inputs` tokens",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex LengthWords();

    [GeneratedRegex("rate.?limit|too many requests|overloaded|server busy|loading model|capacity.exceeded", RegexOptions.IgnoreCase)]
    private static partial Regex BusyWords();
}
