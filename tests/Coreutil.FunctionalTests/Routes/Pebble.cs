using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Routes;

/// <summary>Let's Encrypt's CA for tests.</summary>
internal static class Pebble
{
    public static string Program => PeerFiles.Cached("pebble/usr/bin/pebble");

    public static string Bind => $"{Program}:/usr/local/bin/pebble";

    /// <summary>Runs the CA on the first host, which has <see cref="Bind"/>. Its curl and its next fleetd trust it.</summary>
    public static async Task StartAsync(NspawnHost host, string names)
    {
        await File.WriteAllTextAsync(host.Inside("/root/pebble.json"), Config("/root", (14000, 15000, 80), TimeSpan.FromDays(90)));
        await host.ShellAsync($"""
            set -e
            openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=ca -addext subjectAltName=IP:127.0.0.1 -keyout /root/server.key \
              -out /root/server.pem
            echo 10.0.0.1 {names} >>/etc/hosts
            systemd-run -E PEBBLE_VA_NOSLEEP=1 pebble -strict -config /root/pebble.json
            mkdir -p /etc/ssl/certs
            curl -sk --retry 30 --retry-connrefused https://127.0.0.1:15000/roots/0 >>/etc/ssl/certs/ca-certificates.crt
            printf '%s\n' SSL_CERT_FILE=/root/server.pem FLEET_ACME_URL=https://127.0.0.1:14000/dir >>/etc/default/fleet
            """);
    }

    /// <param name="directory">Has server.pem and server.key.</param>
    public static string Config(string directory, (int Acme, int Management, int Challenge) ports, TimeSpan validity) => $$"""
        { "pebble": {
          "listenAddress": "127.0.0.1:{{ports.Acme}}", "managementListenAddress": "127.0.0.1:{{ports.Management}}",
          "certificate": "{{directory}}/server.pem", "privateKey": "{{directory}}/server.key",
          "httpPort": {{ports.Challenge}}, "certificateValidityPeriod": {{validity.TotalSeconds}}
        } }
        """;
}
