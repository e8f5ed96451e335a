using System.Text;
using Hyperspace.Actors.Learning.Skills;

namespace Hyperspace.Tests.Learning;

public sealed class SkillCredentialTests
{
    [Theory]
    [InlineData("a.py", "token = make_token(lifetime=600)", false)]
    [InlineData("a.js", "const token = header.slice(7);", false)]
    [InlineData("a.sql", "password VARCHAR(80) NOT NULL,", false)]
    [InlineData("a.md", "- **Weak Password Rules**: check the length", false)]
    [InlineData("a.md", "password: 'orders-db-password'", false)]
    [InlineData("a.py", "def login(user, password=None):", false)]
    [InlineData("a.cs", "settings.Password = enteredValue;", false)]
    [InlineData("a.xml", "<password>$DbPassword$</password>", false)]
    [InlineData(".env", "DB=Host=db;Password=correctHorse;", true)]
    [InlineData(".env", "DB_PASSWORD=orders-db-password", true)]
    [InlineData(".env", "DB_PASSWORD=Winter(2026)!", true)]
    [InlineData("a.py", "password = 'Winter(2026)'", true)]
    [InlineData("a.md", "password: swordfish", true)]
    [InlineData("a.py", "token = decode('AKIAIOSFODNN7EXAMPLE')", true)]
    [InlineData("a.php", "$password = $form->read('password');", false)]
    [InlineData("a.rb", "token = Random.hex(24)", false)]
    [InlineData("a.py", "password = password[:64]", false)]
    [InlineData("a.py", "Client(api_key='test-key')", false)]
    [InlineData("a.sh", "API_KEY='ab-v2-your-key'", false)]
    [InlineData("a.yaml", "password: changeme", false)]
    [InlineData("a.md", "Authorization: Bearer eyJ0eXAiOiJKV1Qi...", false)]
    [InlineData("a.md", "cli --token 'repoV2/$TEAM/$REPO'", false)]
    [InlineData("a.md", "- `--password`: Portal login", false)]
    [InlineData("a.md", "Run `/pw:setup` first.", false)]
    [InlineData("a.md", "arn:aws:secretsmanager:eu-west-1:111122223333:secret:shop/db/*", false)]
    [InlineData("a.md", "Run `tool /pw:9fK2xQ7z` first.", true)]
    [InlineData("a.md", "Run `tool /password:swordfish` first.", true)]
    [InlineData("a.ini", "password = correctHorse;9", true)]
    [InlineData("a.md", "password: Winter(2026)", true)]
    [InlineData("a.md", "password: Wint(er)9x", true)]
    [InlineData("a.md", "password: ab.Cd(9xQ2", true)]
    [InlineData("a.md", "password: str,9fK2xQ", true)]
    [InlineData("a.md", "password: a/{b}9fK2xQ7z", true)]
    [InlineData("a.py", "api_key = 'example-9fK2xQ7zLm41'", true)]
    [InlineData("a.md", "password: 9f...K2xQ7zLm41", true)]
    [InlineData("a.md", "- `--password`: 9fK2xQ7z for staging", true)]
    [InlineData("a.md", "API_KEY=9fK2xQ7zLm419fK2xQ7zLm419fK2xQ7z...", true)]
    [InlineData("a.yaml", "password: Winter(26)", true)]
    [InlineData("a.sh", "DB_PASSWORD=purple-fake-walrus-canyon", true)]
    [InlineData("a.md", "password: Xk9(mQ2vLp7 (staging)", true)]
    [InlineData("a.md", "password: Tr0ub4dor[9x]", true)]
    [InlineData("a.md", "password: SuperSecure123!", true)]
    public void Only_the_value_of_a_secret_is_a_credential(string path, string line, bool isCredential) =>
        Assert.Equal(isCredential, SkillFormat.FindCredentials([new(path, Encoding.UTF8.GetBytes(line))]).Any());
}
