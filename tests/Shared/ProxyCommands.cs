using System.Net.Sockets;
using System.Text.Json;

namespace Coreutil.Tests.Shared;

/// <summary>Configures an ingress, a Caddy or an nginx that passes some hosts to one backend, and gives its command line.</summary>
internal sealed class ProxyCommands(string directory, int backendPort, string[] hosts)
{
    private readonly string _backend = $"127.0.0.1:{backendPort}";

    /// <summary>The port for HTTPS.</summary>
    public int Port { get; } = FreePorts.Next();

    /// <summary>The caller writes the certificate and the private key of localhost to this file.</summary>
    public string Pem => Path.GetFullPath($"{directory}/server.pem");

    public bool Compresses { get; init; }

    /// <summary>Further members of each route in the table of an ingress.</summary>
    public Dictionary<string, object> Settings { get; } = [];

    private string Control => $"{directory}/control";

    public static string[] Nginx(string directory, int workers, string servers)
    {
        string[] temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
        File.WriteAllText($"{directory}/nginx.conf", $$"""
            daemon off; pid nginx.pid; worker_processes {{workers}};
            events { worker_connections 16000; }
            http {
              access_log off; keepalive_requests 1000000;
              {{string.Concat(temporary.Select(name => $"{name}_temp_path {name};"))}}
              {{servers}}
            }
            """);
        return ["nginx", "-e", "stderr", "-p", Path.GetFullPath(directory), "-c", "nginx.conf"];
    }

    public string[] Nginx(int workers) => Nginx(directory, workers, $$"""
        upstream backend { server {{_backend}}; keepalive 128; keepalive_requests 1000000; }
        map $http_upgrade $connection_upgrade { default upgrade; '' ''; }
        gzip {{(Compresses ? "on" : "off")}}; gzip_comp_level 4;
        server_names_hash_max_size 8192; client_max_body_size 0;
        ssl_protocols TLSv1.3; ssl_certificate {{Pem}}; ssl_certificate_key {{Pem}};
        proxy_http_version 1.1; proxy_request_buffering off; proxy_max_temp_file_size 0; proxy_read_timeout 1h;
        proxy_set_header Host $host; proxy_set_header X-Forwarded-For $remote_addr;
        proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $connection_upgrade;
        server {
          listen 127.0.0.1:{{Port}} ssl http2; server_name {{string.Join('\n', hosts)}};
          location / { proxy_pass http://backend; }
        }
        """);

    public string[] Caddy(string program)
    {
        string encode = Compresses ? """{ "handler": "encode", "encodings": { "gzip": {} } },""" : "";
        var routes = hosts.Select(host => $$"""
            { "match": [{ "host": ["{{host}}"] }], "terminal": true, "handle": [{{encode}} {
              "handler": "reverse_proxy", "upstreams": [{ "dial": "{{_backend}}" }],
              "transport": { "protocol": "http", "keep_alive": { "max_idle_conns_per_host": 128 } }
            }] }
            """);
        File.WriteAllText($"{directory}/caddy.json", $$"""
            { "admin": { "disabled": true, "config": { "persist": false } }, "apps": {
              "tls": { "certificates": { "load_files": [{ "certificate": "{{Pem}}", "key": "{{Pem}}" }] } },
              "http": { "servers": { "all": {
                "listen": ["127.0.0.1:{{Port}}"], "protocols": ["h1", "h2"], "automatic_https": { "disable": true },
                "tls_connection_policies": [{}], "routes": [{{string.Join(',', routes)}}]
              } } }
            } }
            """);
        return ["env", "-i", $"HOME={Path.GetFullPath(directory)}", program, "run", "--config", $"{directory}/caddy.json"];
    }

    public string[] Ingress(string program) =>
        [program, "proxy", "--name=a", "--control", Control, "--ports", $"{FreePorts.Next()}", $"{Port}"];

    /// <summary>Gives the ingress its table as fleetd does, which takes no part in a request. False: it does not listen yet.</summary>
    public bool TrySendTable()
    {
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            socket.Connect(new UnixDomainSocketEndPoint(Control));
        }
        catch (SocketException)
        {
            return false;
        }

        var table = new
        {
            routes = hosts.Select(host => new Dictionary<string, object>(Settings)
            {
                ["host"] = host,
                ["prefix"] = "",
                ["endpoints"] = new[] { _backend },
                ["compresses"] = Compresses,
            }),
            ports = Array.Empty<int>(),
            certificates = new { localhost = File.ReadAllText(Pem) },
        };
        socket.Send([.. JsonSerializer.SerializeToUtf8Bytes(new { table }), (byte)'\n']);
        return socket.Receive(new byte[1000]) > 0;
    }
}
