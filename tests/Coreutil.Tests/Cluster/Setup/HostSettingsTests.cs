using Coreutil.Cluster.Setup;

namespace Coreutil.Tests.Cluster.Setup;

public sealed class HostSettingsTests
{
    [Fact]
    public void The_commands_see_the_places_that_variables_give_to_fleetd()
    {
        const string Variables = """
            FLEET_ETCD_KEY_PREFIX=/own/
            FLEET_SECRET_KEY_FILE=/key
            FLEET_FETCH_DIR=/cache
            FLEET_SOCKET_GROUP=ops
            FLEET_CONTAINER_ENGINE=podman
            FLEET_DOCKER_ENDPOINT=unix:///none
            FLEET_AGENT_TTL=invalid
            """;

        var fleet = new HostSettings("", Variables, "").Fleet;

        Assert.Equal(("/own/", "/key", "/cache"), (fleet.EtcdKeyPrefix, fleet.SecretKeyFile, fleet.FetchDirectory));
        Assert.Equal(("ops", "podman", "/none"), (fleet.SocketGroup, fleet.ContainerEngine, fleet.DockerEndpoint.LocalPath));
    }

    [Theory]
    [InlineData("FLEET_FENCE=true\nFLEET_FENCE_MARGIN=7s", 7)]
    [InlineData("FLEET_FENCE_MARGIN=7s", null)]
    public void The_margin_is_passed_on_only_with_the_fence(string variables, int? seconds) =>
        Assert.Equal(seconds, new HostSettings("", variables, "").Protection.FenceMargin?.Seconds);

    [Fact]
    public void A_protection_keeps_the_present_keys_and_goes_to_the_file_of_each_daemon()
    {
        var here = new HostSettings("ETCD_PROTECTED_KEYS=/own,both/", "", "");

        var variables = here.VariablesFor(new(["/both", "/new"], TimeSpan.FromSeconds(7)));

        Assert.Equal(
            ["/etc/default/etcd /own,both/,/new", "/etc/default/fleet 7s", "/etc/default/fleet true"],
            variables.Select(variable => $"{variable.File} {variable.Value}"));
    }

    [Theory]
    [InlineData("ETCD_PROTECTED_KEYS=/_coreos.com/fleet", "", "", "ETCD_PROTECTED_KEYS")]
    [InlineData("", "FLEET_FENCE=false", "", "FLEET_FENCE")]
    [InlineData("", "FLEET_MEMORY=1G", "memory=2G", "FLEET_MEMORY")]
    [InlineData("", "FLEET_MEMORY=2G", "memory=1G", null)]
    public void A_restore_names_the_effective_settings_that_it_does_not_apply(string store, string fleet, string file, string? named) =>
        Assert.Equal(named, new HostSettings(store, fleet, file).FindMissingIn(new("", "FLEET_MEMORY=2G", "")).SingleOrDefault());
}
