namespace Coreutil.FunctionalTests.Routes;

/// <summary>Let's Encrypt's CA for tests.</summary>
internal static class Pebble
{
    public static string Program => PeerFiles.Cached("pebble/usr/bin/pebble");

    /// <param name="directory">Has server.pem and server.key.</param>
    public static string Config(string directory, (int Acme, int Management, int Challenge) ports, TimeSpan validity) => $$"""
        { "pebble": {
          "listenAddress": "127.0.0.1:{{ports.Acme}}", "managementListenAddress": "127.0.0.1:{{ports.Management}}",
          "certificate": "{{directory}}/server.pem", "privateKey": "{{directory}}/server.key",
          "httpPort": {{ports.Challenge}}, "certificateValidityPeriod": {{validity.TotalSeconds}}
        } }
        """;
}
