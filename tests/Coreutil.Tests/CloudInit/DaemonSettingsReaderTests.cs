namespace Coreutil.Tests.CloudInit;

public sealed class DaemonSettingsReaderTests
{
    [Theory]
    [InlineData("fleet: {etcd_servers: 'http://u:p%40ss@10.0.0.1:2379'}", "FLEET_ETCD_SERVERS=http://u:p%%40ss@10.0.0.1:2379")]
    [InlineData("etcd: {discovery: 'http://%H/caf%C3%A9%20'}", "ETCD_DISCOVERY=http://%H/caf%%C3%%A9%%20")]
    [InlineData("fleet: {metadata: 'host=%H,load=50%,a=%%z,b=%z'}", "FLEET_METADATA=host=%H,load=50%,a=%%z,b=%%z")]
    [InlineData("fleet: {disable_engine: yes}", "FLEET_DISABLE_ENGINE=true")]
    [InlineData("etcd2: {proxy: on}", "ETCD_PROXY=on")]
    public void A_value_reaches_the_daemon_as_it_is_meant(string section, string variable)
    {
        var (config, findings) = CloudConfigs.Read($"coreos: {{{section}}}");

        Assert.Empty(findings);
        Assert.Equal($"[Service]\nEnvironment=\"{variable}\"\n", config.Units[0].DropIns[0].Content);
    }

    [Theory]
    [InlineData("fleet", "fence: yes", "line 3: error: fleetd will not start: FLEET_FENCE: \"yes\" is not true or false")]
    [InlineData("fleet", "agent_ttl: 30", "line 3: error: fleetd will not start: FLEET_AGENT_TTL: \"30\" is not a duration")]
    [InlineData("fleet", "metadata: region:eu", "line 3: warning: FLEET_METADATA: ")]
    [InlineData("etcd", "addr: 10.0.0.1", "line 3: error: etcd will not start: invalid value \"10.0.0.1\" for ETCD_ADDR")]
    [InlineData("etcd2", "name: a\n    discovery: <token>", "line 4: warning: etcd will not start with these settings alone: invalid")]
    public void A_value_that_cannot_work_is_reported_and_still_written(string section, string settings, string start)
    {
        var (config, findings) = CloudConfigs.Read($"coreos:\n  {section}:\n    {settings}");

        Assert.StartsWith(start, Assert.Single(findings).ToString(), StringComparison.Ordinal);
        Assert.Contains($"={settings.Split(' ')[^1]}\"", config.Units[0].DropIns[0].Content, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Restart=always", 1)]
    [InlineData("EnvironmentFile=/run/metadata", 0)]
    public void Settings_need_not_be_complete_if_a_drop_in_adds_some(string line, int warnings)
    {
        var (_, findings) = CloudConfigs.Read($$"""
            coreos:
              etcd2: {listen-client-urls: "http://0.0.0.0:2379"}
              units: [{name: etcd2.service, drop-ins: [{name: a.conf, content: "[Service]\n{{line}}"}]}]
            """);

        Assert.Equal(warnings, findings.Length);
    }
}
