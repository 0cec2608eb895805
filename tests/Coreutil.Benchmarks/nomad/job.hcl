variable "count" {
  type = number
}

# The reservations are small enough for 100 services on any machine.
job "services" {
  group "web" {
    count = var.count

    ephemeral_disk {
      size = 11
    }

    task "web" {
      driver = "raw_exec"

      config {
        command = "/bin/sleep"
        args    = ["infinity"]
      }

      logs {
        max_files     = 1
        max_file_size = 4
      }

      resources {
        cpu    = 1
        memory = 16
      }
    }
  }
}
