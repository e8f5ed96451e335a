using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Host.Common.Configuration;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>A model's answer and its reported usage. If the model refused this one prompt, the text is null and the error says why.</summary>
internal sealed record Completion(string? Text, int? Tokens = null, int? InputTokens = null, string? Error = null);

/// <summary>Calls a model through the Chat Completions API, and waits while its server is busy.</summary>
internal sealed partial class PracticeModel : IDisposable
{
    private const int MaxResponseBytes = 4 << 20;
    private const int MaxErrorLength = 400;
    private const int MaxRateLimits = 20;
    private const int MaxServerErrors = 3;
    private const int MaxBackoffSeconds = 60;
    private const int MaxWaitSeconds = 3600;

    private readonly HttpClient _http;

    /// <exception cref="CommandException">The URL or the key is invalid.</exception>
    public PracticeModel(string address, TimeSpan timeout)
    {
        var key = Terminal.GetVariable(ModelEndpointOption.KeyVariable);
        if (ModelEndpointOption.ParseUrl(address) is not { } url || !ModelEndpointOption.IsValidKey(key))
        {
            throw CommandException.Usage(
                $"Invalid --model: expected a URL such as http://127.0.0.1:11434/v1, and any key in {ModelEndpointOption.KeyVariable}."
            );
        }

        _http = new(new SocketsHttpHandler { AllowAutoRedirect = false, UseProxy = !url.IsLoopback })
        {
            BaseAddress = new(url, url.AbsolutePath == "/" ? "v1/" : $"{url.AbsolutePath.TrimEnd('/')}/"),
            Timeout = timeout,
            MaxResponseContentBufferSize = MaxResponseBytes,
            DefaultRequestHeaders = { Authorization = string.IsNullOrEmpty(key) ? null : new("Bearer", key) },
        };
    }

    public string Name { get; private set; } = "";

    /// <summary>Selects a model by its name, or else the server's only model.</summary>
    public async Task SelectAsync(string? name, CancellationToken cancellationToken) => Name = name ?? await FindOnlyModelAsync(cancellationToken);

    /// <exception cref="CommandException">The request failed in a way that says nothing about the prompt.</exception>
    public async Task<Completion> CompleteAsync(string system, string user, int? maxTokens, CancellationToken cancellationToken)
    {
        var messages = new[] { new { role = "system", content = system }, new { role = "user", content = user } }.Where(message => message.content.Length > 0);
        var request = new JsonObject { ["model"] = Name, ["messages"] = JsonSerializer.SerializeToNode(messages) };
        if (maxTokens is not null)
        {
            request["max_completion_tokens"] = maxTokens;
        }

        var response = await SendAsync("chat/completions", request, cancellationToken);
        if (response.Status is HttpStatusCode.BadRequest or HttpStatusCode.RequestEntityTooLarge && RefusesPrompt().IsMatch(response.Body))
        {
            return new(Text: null, Error: Describe(response));
        }

        var json = Parse(response);
        var message = json.FindMember("choices").EnumerateItems().FirstOrDefault().FindMember("message") ?? throw Fail(response);
        return new(message.FindMember("content").JoinTextBlocks(), Count("total_tokens"), Count("prompt_tokens"));

        int? Count(string name) => int.TryParse($"{json.FindMember("usage")?.FindMember(name)}", out var tokens) && tokens > 0 ? tokens : null;
    }

    public void Dispose() => _http.Dispose();

    private async Task<string> FindOnlyModelAsync(CancellationToken cancellationToken)
    {
        var response = await SendAsync("models", body: null, cancellationToken);
        var listed = response.Status is HttpStatusCode.NotFound or HttpStatusCode.MethodNotAllowed ? null : Parse(response).FindMember("data");
        var names = listed.EnumerateItems().Select(model => model.FindString("id")).OfType<string>().ToList();
        var choices = Truncation.ToLength(string.Join(", ", names.DefaultIfEmpty("none")), MaxErrorLength);
        return names is [var only] ? only : throw CommandException.Usage($"Choose a model with --model-name. The server lists: {choices}.");
    }

    private async Task<Response> SendAsync(string path, JsonObject? body, CancellationToken cancellationToken)
    {
        for (var attempt = 0; ; attempt++)
        {
            var response = await SendOnceAsync(path, body, cancellationToken);
            var maxRetries = response.Status switch
            {
                // OpenAI reports an empty account with the same status.
                HttpStatusCode.TooManyRequests when !response.Body.Contains("insufficient_quota", StringComparison.Ordinal) => MaxRateLimits,
                >= HttpStatusCode.InternalServerError => MaxServerErrors,
                _ => 0,
            };
            if (attempt >= maxRetries)
            {
                return response;
            }

            var seconds = Math.Clamp(response.RetryAfter?.TotalSeconds ?? Math.Min(1 << attempt, MaxBackoffSeconds), 0, MaxWaitSeconds);
            Print.Notices($"The model returned status {(int)response.Status}. Waiting {seconds:0} s.");
            await Task.Delay(TimeSpan.FromSeconds(seconds), RealTime.Clock, cancellationToken);
        }
    }

    private async Task<Response> SendOnceAsync(string path, JsonObject? body, CancellationToken cancellationToken)
    {
        using var request = new HttpRequestMessage(body is null ? HttpMethod.Get : HttpMethod.Post, path);
        request.Content = body is null ? null : new StringContent(body.ToJsonString(), Encoding.UTF8, "application/json");
        try
        {
            using var response = await _http.SendAsync(request, cancellationToken);
            var wait = response.Headers.RetryAfter?.Delta ?? (response.Headers.RetryAfter?.Date - RealTime.Clock.GetUtcNow());
            return new(response.StatusCode, await response.Content.ReadAsStringAsync(cancellationToken), wait);
        }
        catch (HttpRequestException e)
        {
            throw new CommandException($"Cannot reach the model at {_http.BaseAddress} ({e.Message}). Start its server, and repeat the command.");
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new CommandException(
                $"The model did not answer within {_http.Timeout.TotalSeconds} seconds. Resume with a higher --timeout or a lower --at-once."
            );
        }
    }

    private JsonElement Parse(Response response)
    {
        try
        {
            using var json = response.Status == HttpStatusCode.OK ? StrictJson.Parse(response.Body) : throw Fail(response);
            return json.RootElement.Clone();
        }
        catch (JsonException)
        {
            throw Fail(response);
        }
    }

    private CommandException Fail(Response response) =>
        new($"{Describe(response)} Check --model, --model-name and the key in {ModelEndpointOption.KeyVariable}. To resume, repeat the command.");

    private string Describe(Response response)
    {
        var body = _http.DefaultRequestHeaders.Authorization?.Parameter is { } key
            ? response.Body.Replace(key, "KEY", StringComparison.Ordinal)
            : response.Body;
        return $"The model returned status {(int)response.Status} without an answer: {Truncation.ToLength(body.Trim(), MaxErrorLength)}";
    }

    [GeneratedRegex("context|too (?:long|large)|max.{0,20}tokens|content.?(?:filter|policy)", RegexOptions.IgnoreCase)]
    private static partial Regex RefusesPrompt();

    private sealed record Response(HttpStatusCode Status, string Body, TimeSpan? RetryAfter);
}
