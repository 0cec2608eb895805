using Coreutil.Fleet.Jobs;

namespace Coreutil.Tests.Fleet;

// docs/reference/unit-settings.md.
public sealed class XFleetWarningsTests
{
    private const string BothPairs = "MachineMetadata=\"disk=ssd\" \"region=eu\"";

    [Theory]
    [InlineData("MachineMetadata=disk=ssd region=eu", BothPairs)]
    [InlineData("MachineMetadata=disk=ssd,region=eu", BothPairs)]
    [InlineData("MachineMetadata=\"disk=ssd\" region=eu", BothPairs)]
    [InlineData("MachineMetadata=\"disk=ssd region=eu\"", BothPairs)]
    [InlineData("MachineMetadata=\"disk=ssd\",\"region=eu\"", BothPairs)]
    [InlineData("MachineMetadata='disk=ssd' 'region=eu'", BothPairs)]
    [InlineData("MachineMetadata=[\"disk=ssd\", \"region=eu\"]", BothPairs)]
    [InlineData("MachineMetadata=disk=ssd \\\n  region=eu", BothPairs)]
    [InlineData("MachineMetadata=disk=ssd,hdd", "MachineMetadata=\"disk=ssd\" \"disk=hdd\"")]
    [InlineData("MachineMetadata=disk=ssd|hdd", "MachineMetadata=\"disk=ssd\" \"disk=hdd\"")]
    [InlineData("MachineMetadata=disk:ssd", "MachineMetadata=disk=ssd")]
    [InlineData("MachineMetadata=disk==ssd", "MachineMetadata=disk=ssd")]
    [InlineData("MachineMetadata=disk = ssd", "MachineMetadata=disk=ssd")]
    [InlineData("MachineMetadata=disk=\"ssd\"", "MachineMetadata=disk=ssd")]
    [InlineData("MachineMetadata=“disk=ssd”", "MachineMetadata=disk=ssd")]
    [InlineData("X-ConditionMachineMetadata=disk=hdd # note", "X-ConditionMachineMetadata=disk=hdd")]
    [InlineData("Conflicts=x.service,anchor.service", "Conflicts=\"x.service\" \"anchor.service\"")]
    [InlineData("Conflicts='anchor*'", "Conflicts=anchor*")]
    [InlineData("Conflicts=anchor", "Conflicts=anchor.service")]
    [InlineData("Conflicts=anchor.servce", "Conflicts=anchor.service")]
    [InlineData("Conflicts=%p@.service", "Conflicts=%p@*.service")]
    [InlineData("Conflicts=a@.*", "Conflicts=a@*.service")]
    [InlineData("Conflicts=[a.service]", "Conflicts=a.service")]
    [InlineData("Replaces=a.service b.service", "Replaces=\"a.service\" \"b.service\"")]
    [InlineData("MachineOf=anchor", "MachineOf=anchor.service")]
    [InlineData("MachineOf=db@.service", "MachineOf=db@%i.service")]
    [InlineData("MachineOf=db@%i", "MachineOf=db@%i.service")]
    [InlineData("MachineOf=a.service b.service", "MachineOf=\"a.service\" \"b.service\"")]
    [InlineData("MachineID=01234567...", "MachineID=01234567")]
    [InlineData("MachineID=0123abcd.../10.0.0.1", "MachineID=0123abcd")]
    [InlineData("MachineID=0123ABCD", "MachineID=0123abcd")]
    [InlineData("MachineID=0123abcd9876", "MachineID=0123abcd")]
    [InlineData("Global=true # note", "Global=true")]
    [InlineData("Announce=/services/web # for nginx", "Announce=/services/web")]
    [InlineData("Announce=/a /b", "Announce=/a")]
    [InlineData("Check=http://:80/health ; probe", "Check=http://:80/health")]
    [InlineData("Memory=512", "Memory=512M")]
    public void A_misleading_value_gets_its_right_form_which_gets_no_warning(string rule, string right)
    {
        var (line, what) = Assert.Single(Find(rule));

        Assert.Equal(2, line);
        Assert.EndsWith($": write {right}", what, StringComparison.Ordinal);
        Assert.Empty(Find(right));
    }

    [Theory]
    [InlineData("Global='true'", 2, "not global")]
    [InlineData("Global=y", 2, "not global")]
    [InlineData("Global=ture", 2, "not global")]
    [InlineData("MachineMetadata=ssd", 2, "\"ssd\" is not one key=value, so it has no effect")]
    [InlineData("MachineMetadata=disk!=hdd", 2, "the key \"disk!\"")]
    [InlineData("MachineMetadata=disk=ss*", 2, "without patterns")]
    [InlineData("MachineMetadata=disk=ssd hdd", 2, "the blank is a part of the value")]
    [InlineData("MachineMetadata=host=%H", 2, "does not replace %H")]
    [InlineData("MachineMetadata=region=${REGION}", 2, "no variables")]
    [InlineData("MachineOf=db@*.service", 2, "no pattern")]
    [InlineData("MachineOf=%n", 2, "waits for itself")]
    [InlineData("MachineOf=", 2, "no machine fits")]
    [InlineData("MachineOf=\"a.service\" \\\n  \"b.service\"", 2, "no machine fits")]
    [InlineData("MachineID=10.0.0.1", 2, "list-machines --full")]
    [InlineData("MachineID=2222", 2, "first eight characters")]
    [InlineData("Conflicts=", 2, "empty")]
    [InlineData("Conflicts=web@[1.service", 2, "no effect")]
    [InlineData("Conflicts=web@[!1].service", 2, "no effect")]
    [InlineData("Conflicts=*web", 2, "no effect")]
    [InlineData("Conflicts=a\\x2db.service", 2, "no effect")]
    [InlineData("MachineID=n1\nMachineID=n2", 3, "only line 2 counts")]
    [InlineData("Global=true\nGlobal=false", 2, "only line 3 counts")]
    [InlineData("AnnouncePort=80", 2, "without Announce=")]
    [InlineData("Global=true\nSticky=true", 3, "no effect on a global unit")]
    [InlineData("Global=true\nMachineOf=a.service", 2, "Global cannot be used with Peers: fleet refuses")]
    [InlineData("Conflicts=a*\nMachineOf=a.service", 3, "unresolvable requirements")]
    [InlineData("Conflicts=a*\nMemory=512MB", 3, "is not a size")]
    [InlineData("Metadata=a=b", 2, "did you mean MachineMetadata=?")]
    [InlineData("X-Global=true", 2, "did you mean Global=?")]
    [InlineData("After=a.service", 2, "After= belongs into [Unit]")]
    [InlineData("[Service]\nX-Conflicts=a.service", 3, "X-Conflicts= belongs into [X-Fleet], not into [Service]")]
    [InlineData("[Unit]\nConflicts=web@*.service", 3, "belongs into [X-Fleet]")]
    [InlineData("[X-Rules]\nMachineOf=a.service", 3, "belongs into [X-Fleet]")]
    [InlineData("[X-fleet]\nGlobal=true", 3, "did you mean [X-Fleet]?")]
    [InlineData("Surge=true\nGlobal=true", 2, "no effect on a global unit or a command")]
    [InlineData("Surge=true\nOnce=true", 2, "no effect on a global unit or a command")]
    [InlineData("MoveAfterRestarts=3\nSticky=true", 2, "which cannot move")]
    [InlineData("AnnounceDelaySec=5", 2, "without Announce= or Port=")]
    [InlineData("ImageVolumes=keep", 2, "no .container file")]
    [InlineData("Fetch=./app.txz", 2, "add format=tar.xz")]
    [InlineData("CredentialEnvironment=PW=pw\n[Service]\nExecStart=/bin/a $PW", 4, "into a command line")]
    public void A_rule_without_its_effect_is_named_with_its_line(string rules, int line, string words)
    {
        var warning = Assert.Single(Find(rules));

        Assert.Equal(line, warning.Line);
        Assert.Contains(words, warning.What, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("MachineMetadata=\"rack=row 1\" \"url=http://a:1/b\" \"zone=%i\"")]
    [InlineData("MachineMetadata=\"disk=ssd\" \\\n  \"region=eu\"\nMachineMetadata=disk=hdd")]
    [InlineData("Conflicts=a.service \\\n  %p@* web.* *.service db@[1-3].service x@?.service a\\\\x2db.service")]
    [InlineData("MachineOf=%i\nX-ConditionMachineOf=%p-db@%i.service")]
    [InlineData("MachineID=%i")]
    [InlineData("MachineID=0123456789abcdef0123456789abcdef")]
    [InlineData("MachineID=core-01.example.org")]
    [InlineData("Global=\"Yes\"\nGlobal=\"Yes\"")]
    [InlineData("Check=http://:80/a%20b?c=1;d=2\nAnnounce=/services/%p/%i\nAnnouncePort=%i\nMemory=1G\nSticky=no")]
    [InlineData("[Unit]\nConflicts=a.service\n[X-Other]\nCheck=1")]
    [InlineData("Fetch=./app.tar.gz")]
    [InlineData("CredentialEnvironment=PW=pw\n[Service]\nEnvironmentFile=/etc/a\nExecStart=:/bin/sh -c 'a ${PW}'")]
    [InlineData("CredentialEnvironment=PW=pw\n[Service]\nExecStartPre=-:/bin/sh -c 'a ${PW}'")]
    public void A_rule_that_works_gets_no_warning(string rules) => Assert.Empty(Find(rules));

    private static (int Line, string What)[] Find(string rules) =>
        [.. XFleetWarnings.Find("web@.service", $"[X-Fleet]\n{rules}\n").Select(warning => (warning.Line, warning.What))];
}
