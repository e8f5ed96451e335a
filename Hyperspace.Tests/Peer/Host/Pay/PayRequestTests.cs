using System.Buffers.Text;
using System.Net;
using System.Text;
using System.Text.Json;
using Hyperspace.Tests.Micropayments.Charge;

namespace Hyperspace.Tests.Host.Pay;

/// <summary>Tests request handling at /pay: query string parameters, cross-origin browser requests and invalid Unicode.</summary>
public sealed class PayRequestTests : IAsyncLifetime
{
    private readonly Payer _payer = new();
    private PayShop _shop = null!;

    public async Task InitializeAsync() => _shop = await PayShop.StartAsync();

    public async Task DisposeAsync() => await _shop.DisposeAsync();

    [Theory]
    [InlineData("count=5&ratio=-0.5&deep=true", """{"count":5,"ratio":-0.5,"deep":true}""")]
    [InlineData("ids=1&ids=2&tags=1", """{"ids":[1,2],"tags":["1"]}""")]
    [InlineData("text=5&limit=10&level=2", """{"text":"5","limit":10,"level":2}""")]
    [InlineData("text=a%20b%2Bc&count=1&count=2", """{"text":"a b+c","count":2}""")]
    public async Task Query_parameters_are_converted_to_the_schema_types(string query, string parameters)
    {
        using var unpaid = await _shop.Client.GetAsync(_shop.Url("typed?" + query));
        Assert.Equal(HttpStatusCode.PaymentRequired, unpaid.StatusCode);
        using var request = new HttpRequestMessage(HttpMethod.Get, _shop.Url("typed?" + query));
        request.Headers.TryAddWithoutValidation("Authorization", _payer.Mpp(unpaid.Challenge()));
        using var served = await _shop.Client.SendAsync(request);
        using var body = JsonDocument.Parse(await served.Content.ReadAsStringAsync());
        Assert.Equal(parameters, body.RootElement.GetProperty("structured").GetRawText());
    }

    [Theory]
    [InlineData("count=five", "/count must be integer, not string")]
    [InlineData("count=05", "/count must be integer, not string")]
    [InlineData("ids=1&ids=x", "/ids/1 must be integer, not string")]
    [InlineData("deep=yes", "/deep must be boolean, not string")]
    public async Task Query_value_of_the_wrong_type_is_rejected_with_a_descriptive_error(string query, string words)
    {
        using var response = await _shop.Client.GetAsync(_shop.Url("typed?" + query));
        Assert.Equal(HttpStatusCode.BadRequest, response.StatusCode);
        Assert.Contains(words, await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("echo", """{"text":"\ud800"}""")]
    [InlineData("echo", """{"text":"x","\udc00":1}""")]
    [InlineData("echo?text=%ED%A0%80", null)]
    [InlineData("echo?text=%FF", null)]
    [InlineData("echo?%ED%A0%80=x", """{"text":"x"}""")]
    public async Task Unpaired_surrogate_in_the_parameters_is_a_bad_request(string tool, string? body)
    {
        using var response = body is null ? await _shop.Client.GetAsync(_shop.Url(tool)) : await _shop.PostAsync(tool, body);
        Assert.Equal(HttpStatusCode.BadRequest, response.StatusCode);
    }

    [Theory]
    [InlineData("""{"challenge":{"id":"\ud800","realm":"","method":"","intent":"","request":""},"payload":{}}""")]
    [InlineData("""{"x402Version":2,"accepted":{"scheme":"\ud800"},"payload":{}}""")]
    [InlineData("""{"x402Version":1,"scheme":"\ud800","network":"\ud800","payload":{}}""")]
    public async Task Credential_with_an_unpaired_surrogate_is_rejected_as_malformed(string credential)
    {
        var bytes = Encoding.UTF8.GetBytes(credential);
        foreach (
            var response in (HttpResponseMessage[])
                [
                    await _shop.PostAsync(mpp: "Payment " + Base64Url.EncodeToString(bytes)),
                    await _shop.PostAsync(x402: Convert.ToBase64String(bytes)),
                    await _shop.PostAsync(xPayment: Convert.ToBase64String(bytes)),
                ]
        )
        {
            using (response)
            {
                Assert.Equal(HttpStatusCode.PaymentRequired, response.StatusCode);
                Assert.Contains("malformed-credential", await response.Content.ReadAsStringAsync(), StringComparison.Ordinal);
            }
        }
    }

    [Fact]
    public async Task Cors_allows_any_origin_to_pay_and_read_the_receipt()
    {
        using var preflight = new HttpRequestMessage(HttpMethod.Options, _shop.Url());
        preflight.Headers.Add("Origin", "https://app.example");
        preflight.Headers.Add("Access-Control-Request-Method", "POST");
        preflight.Headers.Add(
            "Access-Control-Request-Headers",
            "authorization,payment-signature,x-payment,idempotency-key,accept-payment,access-control-expose-headers"
        );
        using var allowed = await _shop.Client.SendAsync(preflight);
        Assert.Equal(HttpStatusCode.NoContent, allowed.StatusCode);
        Assert.Equal("*", allowed.Headers.GetValues("Access-Control-Allow-Origin").Single());
        Assert.Contains("payment-signature", allowed.Headers.GetValues("Access-Control-Allow-Headers").Single(), StringComparison.OrdinalIgnoreCase);
        Assert.Contains("POST", allowed.Headers.GetValues("Access-Control-Allow-Methods").Single(), StringComparison.Ordinal);

        foreach (var (tool, status) in ((string, HttpStatusCode)[])[("echo", HttpStatusCode.PaymentRequired), ("nothing", HttpStatusCode.NotFound)])
        {
            using var request = new HttpRequestMessage(HttpMethod.Post, _shop.Url(tool)) { Content = new StringContent(PayShop.Body) };
            request.Headers.Add("Origin", "https://app.example");
            using var response = await _shop.Client.SendAsync(request);
            Assert.Equal(status, response.StatusCode);
            Assert.Equal("*", response.Headers.GetValues("Access-Control-Allow-Origin").Single());
            var exposed = string.Join(',', response.Headers.GetValues("Access-Control-Expose-Headers"));
            Assert.All((string[])["PAYMENT-REQUIRED", "PAYMENT-RESPONSE", "X-PAYMENT-RESPONSE", "WWW-Authenticate", "Payment-Receipt"], name =>
                Assert.Contains(name, exposed, StringComparison.Ordinal)
            );
        }
    }
}

/// <summary>Reads the payment headers of a 402 response.</summary>
internal static class PaymentHeaders
{
    /// <summary>Returns the MPP challenge.</summary>
    public static string Challenge(this HttpResponseMessage response) => response.Headers.GetValues("WWW-Authenticate").Single();

    /// <summary>Returns the x402 payment requirements.</summary>
    public static string Required(this HttpResponseMessage response) => response.Headers.GetValues("PAYMENT-REQUIRED").Single();
}
