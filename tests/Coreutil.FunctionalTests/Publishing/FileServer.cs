namespace Coreutil.FunctionalTests.Publishing;

/// <summary>
/// nginx on loopback, with http and https. It has a directory's files at the top, behind a login at /private/, and behind a redirect
/// at /moved/. At /plain/, https redirects to http.
/// </summary>
internal sealed class FileServer(Daemon nginx, TemporaryDirectory state, int port) : IAsyncDisposable
{
    public const string Login = "ann:open%40sesame";

    public string Url => $"http://127.0.0.1:{port}";

    public string SecureUrl => $"https://127.0.0.1:{port + 1}";

    /// <summary>Makes curl and .NET trust the server.</summary>
    public string Trust => $"CURL_CA_BUNDLE={state["cert.pem"]} SSL_CERT_FILE={state["cert.pem"]}";

    public static async Task<FileServer> StartAsync(string directory)
    {
        string program = PeerFiles.Command("nginx");
        var state = new TemporaryDirectory();
        int port = FreePorts.NextRow(2);
        await Published.ShellAsync($"""
            cd {state.Path}
            openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=files -addext subjectAltName=IP:127.0.0.1 \
              -keyout key.pem -out cert.pem
            """);
        await File.WriteAllTextAsync(state["users"], "ann:{PLAIN}open@sesame\n");
        await File.WriteAllTextAsync(state["nginx.conf"], $$"""
            daemon off; master_process off; pid {{state["pid"]}}; error_log stderr;
            events {}
            http {
              types { text/html html; text/css css; text/javascript js; text/plain txt; image/svg+xml svg; }
              access_log off;
              client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
              server {
                listen 127.0.0.1:{{port}}; listen 127.0.0.1:{{port + 1}} ssl;
                ssl_certificate cert.pem; ssl_certificate_key key.pem;
                root {{directory}};
                location /private/ { alias {{directory}}/; auth_basic files; auth_basic_user_file users; }
                location ~ ^/moved/(.*) { return 302 /$1; }
                location ~ ^/plain/(.*) { return 302 http://127.0.0.1:{{port}}/$1; }
                location = /up { return 200; }
              }
            }
            """);
        string[] arguments = ["-e", "stderr", "-p", state.Path, "-c", state["nginx.conf"]];
        var nginx = await Daemon.StartAsync(program, arguments, () => Daemon.SucceedsAsync($"http://127.0.0.1:{port}/up"));
        return new(nginx, state, port);
    }

    public async ValueTask DisposeAsync()
    {
        await nginx.DisposeAsync();
        state.Dispose();
    }
}
