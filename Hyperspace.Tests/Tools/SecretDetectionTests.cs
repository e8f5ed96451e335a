using Hyperspace.Actors.Guard;

namespace Hyperspace.Tests.Tools;

public class SecretDetectionTests
{
    [Theory]
    [InlineData("""{"diff":"sk-abcdefghijklmnopqrstuvwx"}""", "api-key")]
    [InlineData("""{"diff":"line\nsk-abcdefghijklmnopqrstuvwx"}""", "api-key")]
    [InlineData("""{"diff":"sk\u002dabcdefghijklmnopqrstuvwx"}""", "api-key")]
    [InlineData("""{"to":"ada@example.com","password":"hunter2hunter2"}""", "secret")]
    [InlineData("""{"url":"postgres:\/\/app:hunter2@db.example\/shop"}""", "credentials")]
    [InlineData("""{"to":"ada@example.com","file":"/home/ada/notes.txt","host":"10.0.0.7"}""", null)]
    [InlineData("""{"query":"how do I reset a password?\n","max_tokens":100,"text":"\ud800"}""", null)]
    public void Credentials_are_detected_and_personal_data_is_not(string json, string? kind) => Assert.Equal(kind, SecretDetection.FindKindInJson(json));
}
