using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;
using static Coreutil.Tests.Fleet.SketchedCluster;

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
    [InlineData("a.service", "Port=65536", "is not auto or a port")]
    [InlineData("a.service", "Check=/health", "so it needs Port=")]
    [InlineData("a.service", "Check=https://:443/", "is not a URL")]
    [InlineData("a.service", "Port=auto\nCheck=/é", "is not a URL")]
    [InlineData("a.service", "Announce=services/a", "is not a key")]
    [InlineData("a.service", "Announce=/services/%H", "is not a key")]
    [InlineData("a.service", "Keys=/ locks", "Keys=locks is not a key")]
    [InlineData("a.service", "AnnounceFormat=xml", "is not json or url")]
    [InlineData("a.service", "DeployTimeoutSec=61min", "is not a time from 1s to 1h")]
    [InlineData("a.service", "BackupPause=never", "is not a time from 1s to 1h, or no")]
    [InlineData("a.service", "Connect=db", "is not SERVICE:PORT")]
    [InlineData("a.service", "Connect=db:1023", "is not SERVICE:PORT")]
    [InlineData("a.service", "Connect=sql=db:pg", "is not SERVICE:PORT")]
    [InlineData("a.service", "Connect=db@1:5432", "is not SERVICE:PORT")]
    [InlineData("a.service", "Connect=shop/db:5432", "is not SERVICE:PORT")]
    [InlineData("a.service", "Connect=db*:5432", "is not SERVICE:PORT")]
    [InlineData("a.service", "Connect=a;b=db:5432", "is not SERVICE:PORT")]
    [InlineData("a.service", "Connect==db:5432", "is not SERVICE:PORT")]
    [InlineData("a.service", "CredentialEnvironment=pw", "is not VARIABLE=SECRET")]
    [InlineData("a.service", "CredentialEnvironment=A-B=pw", "is not VARIABLE=SECRET")]
    [InlineData("a.service", "CredentialEnvironment=A=../pw", "is not VARIABLE=SECRET")]
    [InlineData("a.service", "CredentialEnvironmentFile=../pw", "is not the name of a secret")]
    [InlineData("a.service", "Backup=vault\nGlobal=true", "ties the unit to one machine")]
    [InlineData("a.service", "Backup=vault\n[Service]\nStateDirectory=a/../b", "cannot find state:a/../b")]
    [InlineData("a.service", "Backup=vault\nImageVolumes=keep\n[X-Fleet-Container]\nImage=a", "does not cover the volumes")]
    [InlineData("a.service", "Sticky=false\nImageVolumes=keep\n[X-Fleet-Container]\nImage=a", "cannot be used with Sticky=false")]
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
    [InlineData("Sticky=strict", true)]
    [InlineData("CheckTimeoutSec=5", true)]
    [InlineData("CredentialVersion=none", true)]
    [InlineData("Once=false", false)]
    [InlineData("Sticky=true", false)]
    [InlineData("Surge=false", false)]
    [InlineData("MembersOnly=false", false)]
    [InlineData("RouteCompression=false", false)]
    public void Fleet_1_0_finds_no_machine_for_a_unit_whose_settings_it_would_ignore(string line, bool isNewer)
    {
        var unit = Store($"[X-Fleet]\n{line}\n");

        string value = RegistryJson.WriteUnit(unit);

        string raw = System.Text.Json.Nodes.JsonNode.Parse(value)!["Raw"]!.GetValue<string>();
        Assert.Equal(isNewer ? $"{unit.Text}MachineMetadata=fleetd=newer\n" : unit.Text, raw);
        Assert.Equal(unit.Text, RegistryJson.ReadUnit(value));
    }

    [Theory]
    [InlineData("a@.service", "Backup=vault\nBackupPause=5s\n[Service]\nStateDirectory=%i")]
    [InlineData("a.service", "Backup=vault\nBackupPause=no\n[Service]\nStateDirectory=a\nWatchdogSec=5")]
    [InlineData("a.service", "Port=auto\nRoute=https://*.a.test\nRouteCertificate=wild")]
    [InlineData("a@.service", "Port=auto\nRoute=http://*.a.test\nRoute=http://%i.test\nRouteRedirect=b.test")]
    [InlineData("a.service", "Port=65535\nConnect=my_sql-1.test=db:1024\nDeployTimeoutSec=1h")]
    public void The_exception_of_a_rule_is_accepted(string name, string lines) =>
        Assert.Null(UnitText.FromOptions(name, UnitText.Read($"[X-Fleet]\n{lines}\n")).Refusal);

    [Theory]
    [InlineData(100, null)]
    [InlineData(101, "Credential= has more than 100 values")]
    public void A_long_list_is_refused_and_not_cut_off(int count, string? refusal)
    {
        var demands = Fleets.Demands("a.service", $"Credential={string.Join(' ', Enumerable.Range(1, count))}");

        Assert.Equal(refusal, demands.FindContradiction());
    }

    [Theory]
    [InlineData("Global=true")]
    [InlineData("[Service]\nType=oneshot")]
    public void A_global_unit_and_a_command_never_run_twice(string lines) =>
        Assert.False(Unit("a", $"[X-Fleet]\nSurge=true\n{lines}\n").Requirements.AllowsSurge);

    [Theory]
    [InlineData("Volume=data:/d", "")]
    [InlineData("", "ImageVolumes=keep")]
    public void Volumes_do_not_make_a_global_container_sticky(string volume, string demands) =>
        Assert.False(Unit("a", Container(volume, $"Global=true\n{demands}")).Requirements.IsSticky);

    [Fact]
    public void An_instance_that_fleet_1_0_has_copied_from_a_template_finds_a_machine() =>
        Assert.Empty(Fleets.Demands("a@1.service", "Credential=pw", "MachineMetadata=fleetd=newer").Metadata);

    private static StoredUnit Store(string text) => UnitText.FromOptions("a.service", UnitText.Read(text)).Unit!;

    private static ApplicationSettings SettingsOf(StoredUnit unit) =>
        UnitText.ReadRequirements("a.service", UnitText.Read(unit.Text)).Application;
}
