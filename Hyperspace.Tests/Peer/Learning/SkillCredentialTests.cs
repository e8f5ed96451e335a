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
    public void Only_the_value_of_a_secret_is_a_credential(string path, string line, bool isCredential) =>
        Assert.Equal(isCredential, SkillFormat.FindCredentials([new(path, Encoding.UTF8.GetBytes(line))]).Any());
}
