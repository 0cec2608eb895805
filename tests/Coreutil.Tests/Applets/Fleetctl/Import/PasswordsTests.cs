using System.Text.Json;
using Coreutil.Fleetctl.Import;

namespace Coreutil.Tests.Applets.Fleetctl.Import;

// docs/reference/compose.md: no password gets into a unit file.
public sealed class PasswordsTests
{
    [Theory]
    [InlineData("app --db-password hunter2")]
    [InlineData("app --tls-key hunter2")]
    [InlineData("{\"token\": \"hunter2\"}")]
    [InlineData("echo requirepass hunter2")]
    [InlineData("wget --header 'Authorization: Basic hunter2'")]
    [InlineData("send Bearer hunter2")]
    [InlineData("CREATE USER ann IDENTIFIED BY 'hunter2'")]
    [InlineData("get /status?key=hunter2")]
    [InlineData("mariadb-admin\n  ping -phunter2")]
    [InlineData("mongosh -u ann -p hunter2")]
    [InlineData("mosquitto_sub -P hunter2")]
    [InlineData("redis-cli -a hunter2 ping")]
    [InlineData("curl --user=ann:hunter2 localhost")]
    [InlineData("ann:$2y$10$abc")]
    [InlineData("-----END PRIVATE KEY-----")]
    [InlineData("git clone https://abcdefghij0123456789@example.com/a")]
    public void A_value_in_a_usual_place_is_a_password(string text) => Assert.True(With("A", "1").AreIn(text));

    [Theory]
    [InlineData("app --password=\"$PASSWORD\"")]
    [InlineData("app --token /run/secrets/token")]
    [InlineData("app --use-auth true")]
    [InlineData("app --no-password --verbose")]
    [InlineData("mysql -P3306")]
    [InlineData("mosquitto_sub -p 1883")]
    [InlineData("postgres://ann:$PASSWORD@db/")]
    [InlineData("ssh://git@example.com/a")]
    public void A_variable_a_path_or_a_switch_is_no_password(string text) => Assert.False(With("A", "1").AreIn(text));

    [Theory]
    [InlineData("ADMIN_PW", "hunter2", "hunter2", true)]
    [InlineData("SECRET_KEY_BASE", "hunter2", "login hunter2", true)]
    [InlineData("api_token_2", "hunter2", "hunter22 hunter2", true)]
    [InlineData("URL", "redis://:hunter2@db", "login hunter2", true)]
    [InlineData("PASSWORD", "hunter22", "ahunter22b", true)]
    [InlineData("PASSWORD", "db", "wait-for db", false)]
    [InlineData("USER", "ann", "login ann", false)]
    public void The_password_of_any_service_is_found_in_other_places(string name, string value, string text, bool isFound) =>
        Assert.Equal(isFound, With(name, value).AreIn(text));

    [Theory]
    [InlineData("DB_HOST", "db.example.com", true)]
    [InlineData("TZ", "Europe/Oslo", true)]
    [InlineData("PASSWORD", "db", false)]
    [InlineData("SECRET_NAME", "abc", false)]
    [InlineData("WEBHOOK_HOST", "example.com/abc", false)]
    [InlineData("DB_USER", "hunter2", false)]
    [InlineData("SUPPORT", "abc", false)]
    [InlineData("USER_PIN", "1234", false)]
    public void Only_a_plain_value_of_a_well_known_setting_is_harmless(string name, string value, bool isHarmless) =>
        Assert.Equal(isHarmless, With("PASSWORD", "hunter2").IsHarmless(name, value));

    private static Passwords With(string name, string value)
    {
        var services = JsonElement.Parse($$"""{ "web": {}, "db": { "environment": { "{{name}}": "{{value}}" } } }""");
        return new(new ComposeValue(services).Entries);
    }
}
