using Coreutil.FunctionalTests.Faults;
using Coreutil.FunctionalTests.Units;

namespace Coreutil.FunctionalTests.Failover;

/// <summary>The bucket of a <see cref="FailoverSite"/>. Like a rented one it is in the public network, and has HTTPS.</summary>
internal sealed class SiteBucket(NspawnHost outside)
{
    /// <summary>The archives on the host outside.</summary>
    public const string Archives = "/store/backups/pgbackrest";

    private const string Name = "s3.example.com";
    private const string Address = "192.0.2.8";

    public async Task StartAsync()
    {
        await outside.ShellAsync($"""
            set -e
            cd /root
            openssl req -x509 -newkey rsa:2048 -nodes -subj /CN={Name} -addext subjectAltName=DNS:{Name} -keyout s3.key -out s3.pem
            systemctl stop store
            systemd-run -u bucket rclone serve s3 --addr {Address}:443 --cert $PWD/s3.pem --key $PWD/s3.key --auth-key ann,s3cret /store
            """);
        await outside.UntilAsync($"curl -k --noproxy '*' https://{Address}");
    }

    /// <summary>Lets a host find and trust the bucket, and gives it the file /root/vault.env.</summary>
    public async Task AdmitAsync(NspawnHost host)
    {
        File.Copy(outside.Inside("/root/s3.pem"), host.Inside("/root/s3.pem"));
        await host.ShellAsync($"""
            set -e
            echo {Address} {Name} >>/etc/hosts
            mkdir -p /etc/ssl/certs
            tee -a /etc/ssl/certs/ca-certificates.crt </root/s3.pem >/etc/ssl/certs/$(openssl x509 -noout -hash -in /root/s3.pem).0
            printf '%s\n' RESTIC_REPOSITORY=s3:https://{Name}/backups "RESTIC_PASSWORD='a #long = text'" \
              AWS_ACCESS_KEY_ID=ann AWS_SECRET_ACCESS_KEY=s3cret >/root/vault.env
            sync --file-system /root
            """);
    }

    /// <summary>The bucket accepts connections, and answers none.</summary>
    public async Task<Undo> HangAsync()
    {
        await outside.ShellAsync("systemctl kill --signal STOP bucket");
        return () => outside.ShellAsync("systemctl kill --signal CONT bucket");
    }
}
