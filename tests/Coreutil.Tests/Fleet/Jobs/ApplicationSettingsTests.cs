using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Jobs;

/// <summary>The settings for secrets, downloads, jobs and repair (docs/reference/unit-settings.md).</summary>
public sealed class ApplicationSettingsTests
{
    [Theory]
    [InlineData("a.service", "Credential=../key", "Credential=../key is not the name of a secret")]
    [InlineData("a.service", "Credential=db:/etc/password", "is not the name of a secret")]
    [InlineData("a.service", "Fetch=http://files/app.tar.gz", "Fetch= in a.service is not ")]
    [InlineData("a.service", "Once=maybe", "Once=maybe is not true or false")]
    [InlineData("a.service", "CheckRestartSec=0", "is not a time from 1s to 1h")]
    [InlineData("a.service", "CheckRestartSec=30", "CheckRestartSec= needs Check=")]
    [InlineData("a.service", "MoveAfterRestarts=0", "is not a number from 1 to 1000")]
    [InlineData("a.service", "Once=true\nGlobal=true", "Once cannot be used with Global")]
    [InlineData("a.service", "Once=true\nGlobal=\"true\"", "Once cannot be used with Global")]
    [InlineData("a@yes.service", "Once=true\nGlobal=%i", "Once cannot be used with Global")]
    [InlineData("a.service", "Once=true\nMoveAfterRestarts=2", "the job would run again")]
    [InlineData("a.service", "Once=true\n[Service]\nType=forking", "write Type=oneshot")]
    [InlineData("a.service", "Once=true\n[Service]\nRestart=always", "the job would never end")]
    [InlineData("a.timer", "Credential=key", "Credential= has no effect in a timer unit")]
    [InlineData("a.socket", "Once=true", "Once= has no effect in a socket unit")]
    [InlineData("a.timer", "Once=true\n[Timer]\nOnUnitActiveSec=5", "it would never fire")]
    [InlineData("a.timer", "Once=true\n[Timer]\nOnCalendar=every night", "OnCalendar=every night, because fleet does not know")]
    public void A_setting_that_cannot_work_is_refused_with_its_line(string name, string lines, string refusal)
    {
        string text = $"[X-Fleet]\n{lines}\n";

        Assert.Contains(refusal, UnitText.FromOptions(name, UnitText.Read(text)).Refusal, StringComparison.Ordinal);
        Assert.Contains(XFleetWarnings.Find(name, text), warning => warning.What.Contains(refusal, StringComparison.Ordinal));
    }

    [Fact]
    public void A_refusal_does_not_repeat_the_password_of_a_URL()
    {
        var options = UnitText.Read($"[X-Fleet]\nFetch=https://me:hunter2@files/a sha256:{new string('a', 64)}\n");

        Assert.DoesNotContain("hunter2", UnitText.FromOptions("a.service", options).Refusal!, StringComparison.Ordinal);
    }

    [Fact]
    public void Secrets_are_a_list_with_specifiers()
    {
        var file =
            new UnitFile(UnitText.Read("[X-Fleet]\nCredential=gone\nCredential=\nCredential=a \"b\"\nCredential=key-%i\nCredential=a\n"));

        Assert.Equal(["a", "b", "key-7"], ApplicationSettings.Read("web@7.service", file).Settings.Credentials);
        Assert.Equal(["a", "b"], ApplicationSettings.Read("web@.service", file).Settings.Credentials);
    }

    [Fact]
    public void Another_value_of_a_secret_is_another_file_but_the_same_job()
    {
        var unit = Store("[X-Fleet]\nOnce=true\nCredential=a\n");

        var first = SecretPins.Apply("a.service", unit, name => new(name, "k-1"));
        var second = SecretPins.Apply("a.service", first, name => new(name, "k-2"));

        Assert.Distinct([unit.Hash, first.Hash, second.Hash]);
        Assert.Equal([new("a", "k-2")], SettingsOf(second).Secrets);
        Assert.Equal(
            (unit.Hash, "a", null), (SettingsOf(second).OnceHash, SettingsOf(unit).MissingSecret, SettingsOf(second).MissingSecret));
    }

    [Theory]
    [InlineData("Once=true", true)]
    [InlineData("Credential=a", true)]
    [InlineData("Once=false", false)]
    [InlineData("Sticky=true", false)]
    public void An_older_fleetd_finds_no_machine_for_a_unit_whose_settings_it_would_ignore(string line, bool isNewer)
    {
        var unit = Store($"[X-Fleet]\n{line}\n");

        string value = RegistryJson.WriteUnit(unit);

        string raw = System.Text.Json.Nodes.JsonNode.Parse(value)!["Raw"]!.GetValue<string>();
        Assert.Equal(isNewer ? $"{unit.Text}MachineMetadata=fleetd=newer\n" : unit.Text, raw);
        Assert.Equal(unit.Text, RegistryJson.ReadUnit(value));
    }

    private static StoredUnit Store(string text) => UnitText.FromOptions("a.service", UnitText.Read(text)).Unit!;

    private static ApplicationSettings SettingsOf(StoredUnit unit) =>
        UnitText.ReadRequirements("a.service", UnitText.Read(unit.Text)).Application;
}
