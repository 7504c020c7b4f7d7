# Three permanent servers and a scaling group of temporary ones on AWS: tofu init && tofu apply. All run the text of ../cloud-init.yaml.
# The permanent servers have fixed addresses and all votes, so the group may shut its servers down at any time. Send clients to them.

terraform {
  required_version = ">= 1.6"
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = ">= 5.0"
    }
  }
}

variable "subnet_id" {
  description = "Subnet of the servers, with a way to the packages"
  type        = string
}

variable "image_id" {
  description = "Image with Debian or Ubuntu"
  type        = string
}

variable "package_url" {
  description = "Where the servers find meshnode's .deb"
  type        = string
}

variable "cluster_key" {
  description = "From: meshnode keygen"
  type        = string
  sensitive   = true
}

variable "key_name" {
  description = "EC2 key pair for SSH, and so for: meshnode context add prod ssh://admin@ADDRESS"
  type        = string
}

variable "ssh_from" {
  description = "Networks that may use SSH"
  type        = list(string)
}

variable "instance_type" {
  type    = string
  default = "c7i.large"
}

variable "servers" {
  description = "Least and greatest number of temporary servers. The group measures its own servers, so it needs one"
  type        = object({ min = number, max = number })
  default     = { min = 1, max = 10 }
}

data "aws_subnet" "servers" {
  id = var.subnet_id
}

locals {
  permanent = [for i in range(3) : cidrhost(data.aws_subnet.servers.cidr_block, 10 + i)]
  join      = "MESHNODE_JOIN=${join(",", local.permanent)}"
  key       = replace(file("${path.module}/../cloud-init.yaml"), "mk1-...", var.cluster_key)
  package   = replace(local.key, "https://packages.example.com/meshnode.deb", var.package_url)
  boot = {
    permanent = replace(local.package, "MESHNODE_JOIN=10.0.0.10", local.join)
    temporary = replace(local.package, "MESHNODE_JOIN=10.0.0.10", "${local.join}\n      MESHNODE_TEMPORARY=true")
  }
}

resource "aws_security_group" "servers" {
  name_prefix = "meshnode-"
  vpc_id      = data.aws_subnet.servers.vpc_id

  ingress {
    description = "HTTP"
    from_port   = 80
    to_port     = 80
    protocol    = "tcp"
    cidr_blocks = ["0.0.0.0/0"]
  }

  ingress {
    description = "HTTPS"
    from_port   = 443
    to_port     = 443
    protocol    = "tcp"
    cidr_blocks = ["0.0.0.0/0"]
  }

  ingress {
    description = "Deploys by SSH"
    from_port   = 22
    to_port     = 22
    protocol    = "tcp"
    cidr_blocks = var.ssh_from
  }

  ingress {
    description = "Servers among each other"
    from_port   = 0
    to_port     = 0
    protocol    = "-1"
    self        = true
  }

  egress {
    from_port   = 0
    to_port     = 0
    protocol    = "-1"
    cidr_blocks = ["0.0.0.0/0"]
  }
}

resource "aws_launch_template" "server" {
  for_each               = toset(["permanent", "temporary"])
  name_prefix            = "meshnode-${each.key}-"
  image_id               = var.image_id
  instance_type          = var.instance_type
  key_name               = var.key_name
  user_data              = base64encode(local.boot[each.key])
  vpc_security_group_ids = [aws_security_group.servers.id]

  # Without it the group sees the CPU only every five minutes.
  monitoring {
    enabled = each.key == "temporary"
  }
}

resource "aws_instance" "permanent" {
  count      = 3
  subnet_id  = var.subnet_id
  private_ip = local.permanent[count.index]

  launch_template {
    id      = aws_launch_template.server["permanent"].id
    version = aws_launch_template.server["permanent"].latest_version
  }

  # A new image would replace all three at once, and the cluster's configuration with them. Use -replace on one at a time.
  lifecycle {
    ignore_changes = [launch_template]
  }
}

resource "aws_autoscaling_group" "temporary" {
  name_prefix         = "meshnode-"
  vpc_zone_identifier = [var.subnet_id]
  min_size            = var.servers.min
  max_size            = var.servers.max
  depends_on          = [aws_instance.permanent] # it could take one of their addresses

  launch_template {
    id      = aws_launch_template.server["temporary"].id
    version = "$Latest"
  }
}

resource "aws_autoscaling_policy" "cpu" {
  name                   = "cpu"
  autoscaling_group_name = aws_autoscaling_group.temporary.name
  policy_type            = "TargetTrackingScaling"

  target_tracking_configuration {
    target_value = 60

    predefined_metric_specification {
      predefined_metric_type = "ASGAverageCPUUtilization"
    }
  }
}
